// The clients of an etcd that is adopted: a writer, a watcher, JSON clients and two rivals for a
// lock. They call the URLs in the arguments until the key "end" exists, and then print a line of
// JSON. PASSWORD is that of the user "app", and /tls has the certificate for https.
// With HOOK, the program is the chart's upgrade hook instead.
package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

var (
	forever = context.Background()
	config  = clientv3.Config{Endpoints: os.Args[1:], DialTimeout: 5 * time.Second}
	prefix  = "/" + must(os.Hostname()) + "/"
	ended   atomic.Bool

	watchErrors atomic.Int32
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

type writer struct {
	revisions map[string]int64
	failed    int
	gap       time.Duration
}

func (w *writer) run(name string, put func(context.Context, string) (int64, error)) {
	w.revisions = map[string]int64{}
	for number, last := 0, time.Now(); !ended.Load(); number++ {
		key := fmt.Sprint(prefix, "keys/", name, number)
		ctx, cancel := context.WithTimeout(forever, time.Second)
		revision, err := put(ctx, key)
		cancel()
		gap := time.Since(last)
		w.gap = max(w.gap, gap)
		if err != nil || gap > time.Second/2 {
			fmt.Println(name, gap, err)
		}
		if err == nil {
			w.revisions[key], last = revision, time.Now()
		} else {
			w.failed++
		}
		time.Sleep(50 * time.Millisecond)
	}
}

type jsonClient struct {
	http.Client
	Token  string
	Header struct {
		Revision int64 `json:"revision,string"`
	}
}

func (c *jsonClient) post(ctx context.Context, path string, body map[string]any) error {
	url, data := config.Endpoints[0]+path, bytes.NewReader(must(json.Marshal(body)))
	request := must(http.NewRequestWithContext(ctx, "POST", url, data))
	if c.Token != "" {
		request.Header.Set("Authorization", c.Token)
	}
	answer, err := c.Do(request)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	err = json.NewDecoder(answer.Body).Decode(c)
	if answer.StatusCode == http.StatusUnauthorized {
		c.Token = ""
	}
	if answer.StatusCode != http.StatusOK {
		return errors.New(answer.Status)
	}
	return err
}

func (c *jsonClient) put(ctx context.Context, key string) (int64, error) {
	if config.Password != "" && c.Token == "" {
		login := map[string]any{"name": config.Username, "password": config.Password}
		if err := c.post(ctx, "/v3/auth/authenticate", login); err != nil {
			return 0, err
		}
	}
	err := c.post(ctx, "/v3/kv/put", map[string]any{"key": []byte(key)})
	return c.Header.Revision, err
}

// watch sends the revisions of all keys that it saw, up to the key "last".
func watch(client *clientv3.Client, result chan<- map[string][]int64) {
	seen, next := map[string][]int64{}, int64(1)
	for {
		watcher := clientv3.NewWatcher(client)
		for answer := range watcher.Watch(forever, prefix, clientv3.WithPrefix(), clientv3.WithRev(next)) {
			if answer.Err() != nil {
				fmt.Println("watch", answer.Err())
				watchErrors.Add(1)
			}
			for _, event := range answer.Events {
				key, revision := string(event.Kv.Key), event.Kv.ModRevision
				seen[key], next = append(seen[key], revision), revision+1
				if key == prefix+"last" {
					result <- seen
					return
				}
			}
		}
		watcher.Close()
		time.Sleep(100 * time.Millisecond)
	}
}

// tryLock uses a new connection, which reaches the new cluster while the holder's is at the old one.
func tryLock() error {
	ctx, cancel := context.WithTimeout(forever, 2*time.Second)
	defer cancel()
	own := config
	own.Context = ctx
	client, err := clientv3.New(own)
	if err != nil {
		return err
	}
	defer client.Close()
	session, err := concurrency.NewSession(client, concurrency.WithTTL(10))
	if err != nil {
		return err
	}
	defer session.Close()
	return concurrency.NewMutex(session, prefix+"lock").TryLock(ctx)
}

func configure() {
	if config.Password = os.Getenv("PASSWORD"); config.Password != "" {
		config.Username = "app"
	}
	if strings.HasPrefix(config.Endpoints[0], "https") {
		pair := must(tls.LoadX509KeyPair("/tls/tls.crt", "/tls/tls.key"))
		config.TLS = &tls.Config{Certificates: []tls.Certificate{pair}, RootCAs: x509.NewCertPool()}
		config.TLS.RootCAs.AppendCertsFromPEM(must(os.ReadFile("/tls/ca.crt")))
	}
}

// Like Bitnami's hook, this removes the members that are not named after the chart's pods.
func removeUnknownMembers() {
	if config.Username != "" {
		config.Username = "root"
	}
	client := must(clientv3.New(config))
	for _, member := range must(client.MemberList(forever)).Members {
		if !strings.Contains(strings.Join(config.Endpoints, ","), "//"+member.Name+".") {
			must(client.MemberRemove(forever, member.ID))
		}
	}
}

func main() {
	configure()
	if os.Getenv("HOOK") != "" {
		removeUnknownMembers()
		return
	}
	client := must(clientv3.New(config))
	holder := must(concurrency.NewSession(client, concurrency.WithTTL(10)))
	must(0, concurrency.NewMutex(holder, prefix+"lock").Lock(forever))
	events := make(chan map[string][]int64)
	go watch(client, events)
	var grpc, plain, fresh writer
	var writers sync.WaitGroup
	web := jsonClient{Client: http.Client{Transport: &http.Transport{TLSClientConfig: config.TLS.Clone()}}}
	writers.Go(func() { plain.run("json", web.put) })
	// With users, new connections reach the copy before it takes writes.
	once := jsonClient{Client: http.Client{Transport: &http.Transport{TLSClientConfig: config.TLS.Clone(), DisableKeepAlives: true}}}
	writers.Go(func() { fresh.run("fresh", once.put) })
	writers.Go(func() {
		grpc.run("grpc", func(ctx context.Context, key string) (int64, error) {
			answer, err := client.Put(ctx, key, "")
			if err != nil {
				return 0, err
			}
			return answer.Header.Revision, nil
		})
	})
	fmt.Println("started")
	counts := map[string]int{}
	for !ended.Load() {
		if err := tryLock(); err == nil && holder.Ctx().Err() == nil {
			counts["two_holders"]++
		} else if errors.Is(err, concurrency.ErrLocked) {
			counts["rival_refused"]++
		}
		answer, err := client.Get(forever, "end")
		ended.Store(err == nil && answer.Count > 0)
		time.Sleep(time.Second)
	}
	writers.Wait()
	// A client that takes its endpoints from the member list works too.
	must(0, client.Sync(forever))
	must(client.Put(forever, prefix+"last", ""))
	seen, stored := <-events, map[string]int64{}
	for _, kv := range must(client.Get(forever, prefix, clientv3.WithPrefix())).Kvs {
		stored[string(kv.Key)] = kv.ModRevision
	}
	for _, w := range []writer{grpc, plain, fresh} {
		counts["writes"] += len(w.revisions)
		counts["failed"] += w.failed
		for key, revision := range w.revisions {
			if stored[key] != revision {
				counts["lost"]++
			}
			if len(seen[key]) != 1 || seen[key][0] != revision {
				counts["wrong_events"]++
			}
		}
	}
	if holder.Ctx().Err() != nil {
		counts["lost_leases"]++
	}
	counts["watch_errors"] = int(watchErrors.Load())
	counts["new_connections_gap_ms"] = int(fresh.gap.Milliseconds())
	counts["gap_ms"], counts["json_gap_ms"] = int(grpc.gap.Milliseconds()), int(plain.gap.Milliseconds())
	fmt.Println(string(must(json.Marshal(counts))))
}
