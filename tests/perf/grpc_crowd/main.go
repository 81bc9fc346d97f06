// Many clients of etcd's Go library with default settings. Each has all endpoints, a session and a watch.
// When all have them, and for each line of its input, the program prints how many have lost their session, and how
// many have seen a change of the key.
package main

import (
	"bufio"
	"context"
	"flag"
	"fmt"
	"log"
	"os"
	"strings"
	"sync"
	"sync/atomic"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

var (
	endpoints = flag.String("endpoints", "", "HOST:PORT, separated by commas")
	key       = flag.String("key", "", "that all watch")
	clients   = flag.Int("clients", 1, "their number")
	ttl       = flag.Int("ttl", 15, "of a session, in seconds")

	lost, saw int64
)

func join() {
	client, err := clientv3.New(clientv3.Config{Endpoints: strings.Split(*endpoints, ",")})
	if err != nil {
		log.Fatal(err)
	}
	session, err := concurrency.NewSession(client, concurrency.WithTTL(*ttl))
	if err != nil {
		log.Fatal(err)
	}
	go func() {
		<-session.Done()
		atomic.AddInt64(&lost, 1)
	}()
	watch := client.Watch(context.Background(), *key)
	go func() {
		if len((<-watch).Events) > 0 {
			atomic.AddInt64(&saw, 1)
		}
	}()
}

func main() {
	flag.Parse()
	var all sync.WaitGroup
	atOnce := make(chan struct{}, 32)
	for i := 0; i < *clients; i++ {
		all.Add(1)
		atOnce <- struct{}{}
		go func() {
			join()
			<-atOnce
			all.Done()
		}()
	}
	all.Wait()
	for input, more := bufio.NewScanner(os.Stdin), true; more; more = input.Scan() {
		fmt.Println(atomic.LoadInt64(&lost), atomic.LoadInt64(&saw))
	}
}
