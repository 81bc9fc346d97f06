// The load of `scripts/bench --api` over gRPC, from etcd's Go client. Each client has one request open.
// The program prints the fields of `raftctl bench --json`.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"log"
	"os"
	"runtime/debug"
	"sort"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

var (
	address     = flag.String("address", "", "HOST:PORT")
	op          = flag.String("op", "put", "put, or get for a linearizable read")
	key         = flag.String("key", "", "of all requests")
	size        = flag.Int("size", 128, "bytes of a value")
	clients     = flag.Int("clients", 1, "requests that are open at once")
	connections = flag.Int("connections", 1, "that the clients share")
	duration    = flag.Duration("duration", time.Second, "of the load")
)

type result struct {
	timesUs []int
	errors  int
}

// The read fails early if the server is away, and it opens the connection before the measurement.
func connect(ctx context.Context) *clientv3.Client {
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{*address}})
	if err == nil {
		_, err = client.Get(ctx, *key)
	}
	if err != nil {
		log.Fatalf("%s: %v", *address, err)
	}
	return client
}

func succeeds(ctx context.Context, client *clientv3.Client, value string) bool {
	if *op == "put" {
		_, err := client.Put(ctx, *key, value)
		return err == nil
	}
	answer, err := client.Get(ctx, *key)
	return err == nil && len(answer.Kvs) == 1
}

func load(ctx context.Context, client *clientv3.Client, end time.Time) (r result) {
	value := strings.Repeat("x", *size)
	for began := time.Now(); began.Before(end); {
		if !succeeds(ctx, client, value) {
			r.errors++
		}
		now := time.Now()
		r.timesUs = append(r.timesUs, int(now.Sub(began).Microseconds()))
		began = now
	}
	return r
}

func main() {
	flag.Parse()
	debug.SetGCPercent(1000) // the client shares the cores with the servers, so it collects garbage rarely
	// A deadline would add a header to each request.
	ctx, cancel := context.WithCancel(context.Background())
	time.AfterFunc(*duration+30*time.Second, cancel)
	shared := make([]*clientv3.Client, *connections)
	for i := range shared {
		shared[i] = connect(ctx)
	}
	began := time.Now()
	results := make(chan result)
	for i := 0; i < *clients; i++ {
		go func(client *clientv3.Client) { results <- load(ctx, client, began.Add(*duration)) }(shared[i%len(shared)])
	}
	var times []int
	errors := 0
	for i := 0; i < *clients; i++ {
		r := <-results
		times, errors = append(times, r.timesUs...), errors+r.errors
	}
	seconds, count := time.Since(began).Seconds(), len(times)
	sort.Ints(times)
	json.NewEncoder(os.Stdout).Encode(map[string]int{"ops": count, "ops_per_s": int(float64(count) / seconds),
		"p50_us": times[count/2], "p99_us": times[count*99/100], "max_us": times[count-1], "errors": errors})
}
