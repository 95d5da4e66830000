// Writes a key under a lock, and sees the change in a watch.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	client, err := clientv3.New(clientv3.Config{Endpoints: os.Args[1:]})
	check(err)
	defer client.Close()

	// List, then watch from the next revision.
	list, err := client.Get(ctx, "/jobs/", clientv3.WithPrefix())
	check(err)
	changes := client.Watch(clientv3.WithRequireLeader(ctx), "/jobs/",
		clientv3.WithPrefix(), clientv3.WithRev(list.Header.Revision+1))

	// A session renews a lease. Closing it releases its locks.
	session, err := concurrency.NewSession(client, concurrency.WithContext(ctx))
	check(err)
	defer session.Close()
	lock := concurrency.NewMutex(session, "/locks/jobs")
	check(lock.Lock(ctx))

	// Fencing: write only if the lock is still ours.
	put := clientv3.OpPut("/jobs/1", "done")
	result, err := client.Txn(ctx).If(lock.IsOwner()).Then(put).Commit()
	check(err)
	if !result.Succeeded {
		log.Fatal("the lock was lost")
	}

	change := <-changes
	check(ctx.Err())
	check(change.Err()) // If change.CompactRevision is set, list again.
	for _, event := range change.Events {
		fmt.Printf("%s %s %s\n", event.Type, event.Kv.Key, event.Kv.Value)
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
