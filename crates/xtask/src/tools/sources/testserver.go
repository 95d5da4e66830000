// Package testserver takes the place of the package of this name in k8s.io/apiserver. It gives each
// storage test a process of Holdfast, whose values are on the disk when they are read.
package testserver

import (
	"context"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/kubernetes"
	"go.etcd.io/etcd/server/v3/embed"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	storagetesting "k8s.io/apiserver/pkg/storage/testing"
)

var programs = flag.String("bin-dir", "", "directory in which `etcd` starts the server")

var servers atomic.Uint32

// NewTestConfig returns the settings that tests may change. Only the interval of progress
// notifications is used.
func NewTestConfig(testing.TB) *embed.Config {
	return &embed.Config{}
}

// RunEtcd starts a server that runs until the test ends, and returns its client.
func RunEtcd(t testing.TB, config *embed.Config) *kubernetes.Client {
	t.Helper()
	server := start(t, config)
	client, err := kubernetes.New(clientv3.Config{
		Endpoints: []string{server.url},
		Logger:    zap.NewNop(),
		DialOptions: []grpc.DialOption{
			grpc.WithChainUnaryInterceptor(server.onCall),
			grpc.WithChainStreamInterceptor(server.onStream),
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	// Tests count the calls of the store.
	lists := storagetesting.NewKubernetesRecorder(client.Kubernetes)
	client.Kubernetes, client.KV = lists, storagetesting.NewKVRecorder(client.KV, lists)
	return client
}

type server struct {
	url string
	// Whether anything was written since the last eviction.
	isWritten atomic.Bool
}

func start(t testing.TB, config *embed.Config) *server {
	// An address of its own, so that no other socket takes the ports before the server does.
	number := servers.Add(1)
	host := net.IPv4(127, 200+byte(os.Getpid()%50), byte(number/250), byte(1+number%250)).String()
	clients, peers := freeURLs(t, host)
	directory := t.TempDir()
	command := exec.Command(filepath.Join(*programs, "etcd"),
		"--data-dir="+filepath.Join(directory, "data"), "--initial-cluster=default="+peers,
		"--listen-client-urls="+clients, "--advertise-client-urls="+clients,
		"--listen-peer-urls="+peers, "--initial-advertise-peer-urls="+peers,
		"--unsafe-no-fsync", "--heartbeat-interval=5", "--log-level=error",
		"--memory-budget-bytes=1", "--snapshot-count=1")
	if config != nil && config.WatchProgressNotifyInterval != 0 {
		interval := config.WatchProgressNotifyInterval.String()
		command.Args = append(command.Args, "--watch-progress-notify-interval="+interval)
	}
	command.Stderr = os.Stderr
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	started := &server{url: clients}
	t.Cleanup(func() {
		fmt.Println("cold values:", started.metric("holdfast_cold_read_values_total"))
		command.Process.Kill()
		command.Wait()
	})
	if !within(time.Minute, func() bool { return strings.Contains(started.page("/health"), `"true"`) }) {
		t.Fatal("the server does not become healthy")
	}
	return started
}

func freeURLs(t testing.TB, host string) (string, string) {
	var urls [2]string
	for at := range urls {
		listener, err := net.Listen("tcp", host+":0")
		if err != nil {
			t.Fatal(err)
		}
		defer listener.Close()
		urls[at] = "http://" + listener.Addr().String()
	}
	return urls[0], urls[1]
}

func (s *server) onCall(ctx context.Context, method string, request, reply any,
	connection *grpc.ClientConn, call grpc.UnaryInvoker, options ...grpc.CallOption) error {
	if strings.HasSuffix(method, "/Range") {
		s.evict(ctx, connection)
	} else if ctx.Value(s) == nil {
		defer s.isWritten.Store(true)
	}
	return call(ctx, method, request, reply, connection, options...)
}

func (s *server) onStream(ctx context.Context, kind *grpc.StreamDesc, connection *grpc.ClientConn,
	method string, open grpc.Streamer, options ...grpc.CallOption) (grpc.ClientStream, error) {
	s.evict(ctx, connection)
	return open(ctx, kind, connection, method, options...)
}

// evict makes a checkpoint due, after which the server drops all values from its memory. For that it
// lengthens the log by a put that is not executed, so the revision stays. It waits only briefly,
// because other clients may be writing.
func (s *server) evict(ctx context.Context, connection *grpc.ClientConn) {
	if !s.isWritten.Swap(false) {
		return
	}
	put := &pb.PutRequest{Key: []byte("unused"), Value: make([]byte, 32<<10)}
	padding := &pb.TxnRequest{Failure: []*pb.RequestOp{{Request: &pb.RequestOp_RequestPut{RequestPut: put}}}}
	if _, err := pb.NewKVClient(connection).Txn(context.WithValue(ctx, s, true), padding); err == nil {
		// The metrics are up to one heartbeat old.
		time.Sleep(5 * time.Millisecond)
		within(50*time.Millisecond, func() bool { return s.metric("holdfast_unsaved_bytes") == "0" })
	}
}

// metric returns the value of a metric without labels; an empty text if the server does not answer.
func (s *server) metric(name string) string {
	line := regexp.MustCompile("(?m)^" + name + " .*").FindString(s.page("/metrics"))
	return strings.TrimPrefix(line, name+" ")
}

func (s *server) page(path string) string {
	response, err := http.Get(s.url + path)
	if err != nil {
		return ""
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body)
	return string(text)
}

func within(limit time.Duration, holds func() bool) bool {
	for end := time.Now().Add(limit); time.Now().Before(end); time.Sleep(2 * time.Millisecond) {
		if holds() {
			return true
		}
	}
	return false
}
