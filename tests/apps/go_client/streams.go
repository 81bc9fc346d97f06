package main

import (
	"fmt"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	leases  = 300
	ttl     = 10
	watches = 2000
	// The writer waits for the watches after this many writes. The client resumes one watch after the other, and for
	// each the node examines all that was written meanwhile. So on a slow machine they would fall behind without end.
	writesAhead = 3 * watches
)

// keepLeases renews all leases on one stream. Each must be renewed again after the last failure.
func keepLeases(client *clientv3.Client) func() {
	var renewals [leases]atomic.Int64
	for i := range renewals {
		id := must(client.Grant(ctx, ttl)).ID
		must(client.Put(ctx, fmt.Sprintf("go/leased/%d", i), "", clientv3.WithLease(id)))
		go func(answers <-chan *clientv3.LeaseKeepAliveResponse, count *atomic.Int64) {
			for range answers {
				count.Add(1)
			}
			check(false, "lease %x has ended", id)
		}(must(client.KeepAlive(ctx, id)), &renewals[i])
	}
	return func() {
		var before [leases]int64
		for i := range renewals {
			before[i] = renewals[i].Load()
		}
		for i := range renewals {
			until(func() bool { return renewals[i].Load() > before[i] })
		}
		left := must(client.Get(ctx, "go/leased/", clientv3.WithPrefix(), clientv3.WithCountOnly())).Count
		check(left == leases, "%d keys of leases are left", left)
	}
}

// follow starts a watch, whose events must have consecutive versions. It returns the last version that it has seen.
func follow(client *clientv3.Client, key string, version int64, options ...clientv3.OpOption) *atomic.Int64 {
	seen := new(atomic.Int64)
	seen.Store(version)
	answers := client.Watch(ctx, key, options...)
	go func() {
		for answer := range answers {
			check(answer.Err() == nil, "the watch of %s: %v", key, answer.Err())
			check(len(answer.Events) > 0, "the watch of %s got a message without events", key)
			for _, event := range answer.Events {
				check(event.Kv.Version == seen.Load()+1, "%s: version %d after %d", key, event.Kv.Version, seen.Load())
				seen.Add(1)
			}
		}
		check(false, "the watch of %s has ended", key)
	}()
	return seen
}

func watchedKey(i int) string { return fmt.Sprintf("go/watched/%04d", i) }

// watchMany has all watches on one stream, because they have the same context.
func watchMany(client *clientv3.Client) func() {
	var seen [watches]*atomic.Int64
	for first := 0; first < watches; first += txnKeys {
		revision := must(putMany(client, watchedKey, first)).Header.Revision
		for i := first; i < first+txnKeys; i++ {
			seen[i] = follow(client, watchedKey(i), 1, clientv3.WithRev(revision+1))
		}
	}
	catchUp := func() {
		for i, kv := range must(client.Get(ctx, "go/watched/", clientv3.WithPrefix())).Kvs {
			until(func() bool { return seen[i].Load() >= kv.Version })
		}
	}
	written := 0
	repeat("writes to watched keys", 100*time.Millisecond, func() {
		insist("txn", func() error { _, err := putMany(client, watchedKey, written%watches); return err })
		if written += txnKeys; written%writesAhead == 0 {
			catchUp()
		}
	})
	repeat("2,000 watches", 100*time.Millisecond, catchUp)
	return catchUp
}

// watchQuietly has watches that get their first event after all failures. That of a prefix needs the history, which
// a kill loses.
func watchQuietly(client *clientv3.Client) func() {
	const key = "go/quiet/key"
	start := clientv3.WithRev(must(client.Put(ctx, key, "")).Header.Revision + 1)
	seen := []*atomic.Int64{follow(client, key, 1, start)}
	if !withKills {
		seen = append(seen, follow(client, "go/quiet/", 1, start, clientv3.WithPrefix()))
	}
	return func() {
		must(client.Put(ctx, key, ""))
		for _, version := range seen {
			until(func() bool { return version.Load() == 2 })
		}
	}
}
