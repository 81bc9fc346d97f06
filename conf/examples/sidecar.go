// sidecar acts only while its node leads. Standard library only. See leader-discovery.md.
package main

import (
	"bufio"
	"encoding/json"
	"log"
	"net/http"
	"net/url"
	"os"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"
)

const raftd = "http://127.0.0.1:7480" // [http] listen. Only loopback may announce, and Go uses no proxy for it

type claim struct {
	IsLeader  bool  `json:"is_leader"`
	Fence     int64 `json:"fence"`
	Remaining int64 `json:"lease_remaining_ms"`
	sent      int64 // the claim counts from the request, not from the answer
}

// now reads CLOCK_BOOTTIME (7), in ms. Go's own monotonic clock stops while the machine sleeps.
func now() int64 {
	var t syscall.Timespec
	syscall.Syscall(syscall.SYS_CLOCK_GETTIME, 7, uintptr(unsafe.Pointer(&t)), 0)
	return t.Nano() / 1e6
}

// follow asks for the claim after each event, until the stream ends. The open stream announces the
// sidecar. It has no time limit, because the leadership moves away when it closes.
func follow(held *atomic.Pointer[claim]) any {
	name := os.Getenv("RAFTD_APPLICATION") // the same on each host, and listed in [cluster] applications
	if name == "" {
		name = "sidecar"
	}
	stream, err := http.Get(raftd + "/v1/watch?application&name=" + url.QueryEscape(name))
	if err != nil {
		return err
	}
	defer stream.Body.Close()
	for lines := bufio.NewScanner(stream.Body); lines.Scan(); {
		if c := (claim{sent: now()}); lines.Text() == "" { // an event has ended: three come in each claim
			if answer, err := (&http.Client{Timeout: time.Second}).Get(raftd + "/v1/leader"); err == nil {
				if json.NewDecoder(answer.Body).Decode(&c) == nil { // otherwise the old deadline applies
					held.Store(&c)
				}
				answer.Body.Close()
			}
		}
	}
	return stream.Status
}

func main() {
	var held atomic.Pointer[claim]
	go func() {
		for ; ; time.Sleep(time.Second / 4) {
			log.Print("no stream from raftd: ", follow(&held))
		}
	}()
	for range time.Tick(50 * time.Millisecond) {
		if c := held.Load(); c != nil && c.IsLeader && now()+20 < c.sent+c.Remaining { // before each action
			log.Print("acting with fence ", c.Fence) // your work of at most 20 ms, which passes the fence on
		}
	}
}
