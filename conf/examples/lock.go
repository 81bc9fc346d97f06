// lock NAME works only while it holds a lock. Standard library only. See api.md.
//
// RAFTD_API is raftd's [api] listen. Exit status 75: the lock was lost, start the program again.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"net/http"
	"os"
	"os/signal"
	"strings"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"
)

const ttl, margin, timeout = 10 * time.Second, 2 * time.Second, 2 * time.Second

var deadline atomic.Int64 // on the clock of now()

var direct = &http.Transport{} // the default one obeys HTTP_PROXY

type answer struct {
	Name  string
	Lease string
	Fence int64
	Keys  []any
	Error any
}

// now reads CLOCK_BOOTTIME. Go's own monotonic clock stops while the machine sleeps.
func now() int64 {
	const clockBoottime = 7
	var t syscall.Timespec
	syscall.Syscall(syscall.SYS_CLOCK_GETTIME, clockBoottime, uintptr(unsafe.Pointer(&t)), 0)
	return t.Nano()
}

// call returns status 0 if there is no answer.
func call(verb, path, body string, limit time.Duration) (status int, a answer) {
	address := os.Getenv("RAFTD_API")
	if address == "" {
		address = "127.0.0.1:2379"
	}
	request, err := http.NewRequest(verb, "http://"+address+"/v1/"+path, strings.NewReader(body))
	if err != nil {
		log.Fatal(err)
	}
	response, err := (&http.Client{Transport: direct, Timeout: limit}).Do(request)
	if err != nil {
		return 0, answer{Error: err}
	}
	defer response.Body.Close()
	if err := json.NewDecoder(response.Body).Decode(&a); err != nil {
		return 0, answer{Error: err}
	}
	return response.StatusCode, a
}

func acquire(name string) answer {
	host, _ := os.Hostname()
	path := fmt.Sprintf("locks/%s?ttl=%dms&wait=1h", name, ttl.Milliseconds())
	for {
		status, a := call("POST", path, host, time.Hour+ttl)
		if status == 200 {
			return a
		}
		log.Printf("waiting for %s: %v", name, a.Error)
		time.Sleep(time.Second)
	}
}

func renew(lock answer) {
	sent := now() // the lease counts from here, not from the answer
	status, a := call("POST", "leases/"+lock.Lease, "", timeout)
	for _, key := range a.Keys {
		if key == lock.Name+"/"+lock.Lease {
			deadline.Store(sent + int64(ttl-margin))
			return
		}
	}
	if status == 200 || status == 404 { // the lease may outlive the key of the lock
		deadline.Store(0)
	}
}

func exitIfLost() {
	if now() >= deadline.Load() {
		os.Exit(75) // ends all goroutines at once. Even a message could block
	}
}

func every(ctx context.Context, pause time.Duration, do func()) {
	for ctx.Err() == nil {
		do()
		select {
		case <-ctx.Done():
		case <-time.After(pause):
		}
	}
}

// Replace this with your work. Pass the fence on with each write.
func work(ctx context.Context, name string, fence int64) {
	path := fmt.Sprintf("keys/%s/worker?lock=%s&fence=%d", name, name, fence)
	every(ctx, time.Second, func() { call("PUT", path, fmt.Sprint(os.Getpid()), timeout) })
}

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: lock NAME")
	}
	lock := acquire(os.Args[1])
	wanted, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	renew(lock) // the age of the answer is not known
	exitIfLost()

	working, done := context.WithCancel(context.Background())
	go every(working, time.Second, func() { renew(lock) })
	go func() {
		work(wanted, os.Args[1], lock.Fence)
		done()
	}()
	every(working, 100*time.Millisecond, exitIfLost)  // makes no request, so it cannot hang
	call("DELETE", "leases/"+lock.Lease, "", timeout) // only after the work has ended
}
