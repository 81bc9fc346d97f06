package main

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	smallKeys = 150_000
	pageKeys  = 5_000
	largeKeys = 40
	txnKeys   = 100
)

func smallKey(i int) string { return fmt.Sprintf("small/%06d", i) }

// largeValue has 500 kB, so the prefix has 20 MB.
func largeValue(i int) string { return strings.Repeat(fmt.Sprintf("%04d ", i), 100_000) }

// putMany writes txnKeys keys in one revision.
func putMany(client *clientv3.Client, key func(int) string, first int) (*clientv3.TxnResponse, error) {
	var puts []clientv3.Op
	for i := first; i < first+txnKeys; i++ {
		puts = append(puts, clientv3.OpPut(key(i), "v"))
	}
	return client.Txn(ctx).Then(puts...).Commit()
}

func fill(client *clientv3.Client) {
	const writers = 10
	var group sync.WaitGroup
	for writer := 0; writer < writers; writer++ {
		group.Add(1)
		go func(first int) {
			defer group.Done()
			for ; first < smallKeys; first += writers * txnKeys {
				must(putMany(client, smallKey, first))
			}
		}(writer * txnKeys)
	}
	group.Wait()
	fillLarge(client)
}

func fillLarge(client *clientv3.Client) {
	for i := 0; i < largeKeys; i++ {
		must(client.Put(ctx, fmt.Sprintf("large/%02d", i), largeValue(i)))
	}
}

// readPages reads as Kubernetes does: all pages at the revision of the first one.
// The history of a killed member may begin after that revision. Then it begins again, once.
func readPages(client *clientv3.Client, mayBeCompacted bool) {
	seen, from, revision := 0, "small/", int64(0)
	for more := true; more; {
		page, err := client.Get(ctx, from, clientv3.WithRange("small0"), clientv3.WithLimit(pageKeys),
			clientv3.WithRev(revision))
		if mayBeCompacted && err == rpctypes.ErrCompacted {
			readPages(client, false)
			return
		}
		must(page, err)
		check(page.Count == int64(smallKeys-seen), "the count is %d after %d keys", page.Count, seen)
		for _, kv := range page.Kvs {
			check(string(kv.Key) == smallKey(seen), "key %d is %q", seen, kv.Key)
			seen++
		}
		if revision == 0 {
			revision = page.Header.Revision
		}
		from, more = smallKey(seen-1)+"\x00", page.More
	}
	check(seen == smallKeys, "the pages have %d keys", seen)
}

func readPrefix(client *clientv3.Client) {
	answer := must(client.Get(ctx, "large/", clientv3.WithPrefix()))
	check(len(answer.Kvs) == largeKeys && !answer.More, "the large answer has %d keys", len(answer.Kvs))
	for i, kv := range answer.Kvs {
		check(string(kv.Value) == largeValue(i), "%s has a wrong value", kv.Key)
	}
}

// readLarge may not fail even with kills, because the client repeats reads.
func readLarge(client *clientv3.Client) {
	done := make(chan bool)
	go func() {
		for range client.Endpoints() {
			readPrefix(client)
		}
		close(done)
	}()
	readPages(client, withKills)
	<-done
}

// readSlowly reads the large prefix while it renews a lease and writes. It is meant for a link on which the read takes
// longer than the TTL. It prints the longest put.
func readSlowly(client *clientv3.Client) {
	var isRead atomic.Bool
	id := must(client.Grant(ctx, ttl)).ID
	answers := must(client.KeepAlive(ctx, id))
	go func() {
		for range answers {
		}
		check(false, "the client has given up its lease")
	}()
	go func() {
		readPrefix(client)
		isRead.Store(true)
	}()
	var longest time.Duration
	puts := 0
	for ; !isRead.Load(); puts++ {
		began := time.Now()
		must(client.Put(ctx, "beside", "", clientv3.WithLease(id)))
		if took := time.Since(began); took > longest {
			longest = took
		}
		time.Sleep(100 * time.Millisecond)
	}
	check(puts > 5, "only %d puts have ended during the read", puts)
	fmt.Println(puts, "puts, the longest", longest)
}
