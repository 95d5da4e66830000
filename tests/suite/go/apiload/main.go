// The load of the benchmark's case `apiserver`: creates, updates, lists and watches pods.
//
// Usage: apiload URL DIRECTORY PODS. The directory has ca.crt, tls.crt and tls.key. The program
// waits until the API server is ready, and prints the number of writes and the seconds as JSON.
package main

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"
)

const (
	writers     = 32
	watchers    = 4
	updates     = 2
	podsPerList = 100
	timeLimit   = 5 * time.Minute
	pod         = `{"metadata": {"name": "p%d"}, "spec": {"containers": [{"name": "a", "image": "a"}]}}`
)

var client = http.Client{Timeout: timeLimit}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func open(method, url, kind, body string) (io.ReadCloser, error) {
	request := must(http.NewRequest(method, url, strings.NewReader(body)))
	request.Header.Set("Content-Type", "application/"+kind)
	response, err := client.Do(request)
	if err != nil {
		return nil, err
	}
	if response.StatusCode/100 != 2 {
		defer response.Body.Close()
		return nil, fmt.Errorf("%s %s: %s", method, url, must(io.ReadAll(response.Body)))
	}
	return response.Body, nil
}

func send(method, url, kind, body string) {
	response := must(open(method, url, kind, body))
	defer response.Close()
	must(io.Copy(io.Discard, response))
}

func await(url string) {
	for began := time.Now(); ; time.Sleep(100 * time.Millisecond) {
		if response, err := open("GET", url, "json", ""); err == nil || time.Since(began) > time.Minute {
			must(response, err).Close()
			return
		}
	}
}

func write(pods string, number int) {
	send("POST", pods, "json", fmt.Sprintf(pod, number))
	for update := range updates {
		patch := fmt.Sprintf(`{"metadata": {"labels": {"update": "%d"}}}`, update)
		send("PATCH", fmt.Sprintf("%s/p%d", pods, number), "merge-patch+json", patch)
	}
	if number%podsPerList == 0 {
		send("GET", pods+"?limit=500", "json", "")
	}
}

type object struct {
	Metadata struct{ ResourceVersion string }
}

// Reads a number of events. The API server ends a watch that lags, which then continues.
func watch(pods, version string, left int) {
	for left > 0 {
		response := must(open("GET", pods+"?watch&resourceVersion="+version, "json", ""))
		var event struct {
			Type   string
			Object object
		}
		for events := json.NewDecoder(response); left > 0 && events.Decode(&event) == nil; left-- {
			if event.Type == "ERROR" {
				log.Fatalf("cannot watch from version %s", version)
			}
			version = event.Object.Metadata.ResourceVersion
		}
		response.Close()
	}
}

func main() {
	url, directory, count := os.Args[1], os.Args[2], must(strconv.Atoi(os.Args[3]))
	identity := must(tls.LoadX509KeyPair(directory+"/tls.crt", directory+"/tls.key"))
	config := tls.Config{RootCAs: x509.NewCertPool(), Certificates: []tls.Certificate{identity}}
	config.RootCAs.AppendCertsFromPEM(must(os.ReadFile(directory + "/ca.crt")))
	client.Transport = &http.Transport{TLSClientConfig: &config, ForceAttemptHTTP2: true}
	namespace := url + "/api/v1/namespaces/default"
	await(url + "/readyz")
	await(namespace)

	pods, writes, began := namespace+"/pods", count*(1+updates), time.Now()
	var running sync.WaitGroup
	var list object
	must(0, json.NewDecoder(must(open("GET", pods, "json", ""))).Decode(&list))
	for range watchers {
		running.Go(func() { watch(pods, list.Metadata.ResourceVersion, writes) })
	}
	for first := range writers {
		running.Go(func() {
			for number := first; number < count; number += writers {
				write(pods, number)
			}
		})
	}
	running.Wait()
	fmt.Printf("[%d, %f]\n", writes, time.Since(began).Seconds())
}
