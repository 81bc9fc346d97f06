// An application on etcd's Go client, for test_grpc_clients.py.
//
// usage: go_client fill|fill-large|read-slowly|restarts|kills ENDPOINT,...
//
// fill writes the large prefixes, and fill-large only the one with large values. read-slowly reads that one beside
// small calls. The other modes run all jobs at once. After the input "read", the program reads
// the large prefixes. After "work", it waits until every job has done a whole new round. At the end of the input it
// makes the last checks. It prints its counts after each of the three.
// A failed check or call ends it with status 1. Only with kills may a call fail, as "unavailable".
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

var (
	ctx         = context.Background()
	withKills   bool
	failedCalls atomic.Int64
	stopping    atomic.Bool
	running     sync.WaitGroup
	rounds      = map[string]*atomic.Int64{}
)

func check(holds bool, format string, values ...any) {
	if !holds {
		fmt.Fprintf(os.Stderr, "FAILED: "+format+"\n", values...)
		os.Exit(1)
	}
}

func must[T any](value T, err error) T {
	check(err == nil, "%T: %v", value, err)
	return value
}

// succeeded counts an error that a kill explains. Any other error ends the program.
func succeeded(what string, err error) bool {
	if err != nil {
		code := status.Code(err)
		if known, ok := err.(rpctypes.EtcdError); ok {
			code = known.Code()
		}
		check(withKills && code == codes.Unavailable, "%s: %v", what, err)
		failedCalls.Add(1)
	}
	return err == nil
}

func insist(what string, call func() error) {
	for !succeeded(what, call()) {
	}
}

func until(holds func() bool) {
	for !holds() {
		time.Sleep(5 * time.Millisecond)
	}
}

// repeat starts a job, which does rounds until the input ends.
func repeat(name string, pause time.Duration, round func()) {
	count := new(atomic.Int64)
	rounds[name] = count
	running.Add(1)
	go func() {
		defer running.Done()
		for !stopping.Load() {
			round()
			count.Add(1)
			time.Sleep(pause)
		}
	}()
}

func connect() *clientv3.Client {
	return must(clientv3.New(clientv3.Config{Endpoints: strings.Split(os.Args[2], ",")}))
}

func counts() map[string]int64 {
	all := map[string]int64{"failed calls": failedCalls.Load()}
	for name, count := range rounds {
		all[name] = count.Load()
	}
	return all
}

func untilAllJobsWork() {
	before := counts()
	for name, count := range rounds {
		log.Println("waiting for", name)
		until(func() bool { return count.Load() >= before[name]+2 })
	}
}

func main() {
	client := connect()
	modes := map[string]func(*clientv3.Client){"fill": fill, "fill-large": fillLarge, "read-slowly": readSlowly}
	if run := modes[os.Args[1]]; run != nil {
		run(client)
		return
	}
	withKills = os.Args[1] == "kills"
	lastChecks := []func(){
		keepLeases(client), watchMany(client), watchQuietly(client), waitInLine(client),
		takeTurns("mutex", newMutex), takeTurns("election", newElection), transfer(client),
	}

	output := json.NewEncoder(os.Stdout)
	for input := bufio.NewScanner(os.Stdin); input.Scan(); output.Encode(counts()) {
		if input.Text() == "read" {
			readLarge(client)
		} else {
			untilAllJobsWork()
		}
	}
	stopping.Store(true)
	running.Wait()
	for _, lastCheck := range lastChecks {
		lastCheck()
	}
	output.Encode(counts())
}
