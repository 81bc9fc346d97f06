package main

import (
	"fmt"
	"math/rand"
	"os"
	"strconv"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

// A contestant is a Mutex or an Election.
type contestant struct {
	acquire, release func() error
	key              func() string
}

func newSession(client *clientv3.Client) *concurrency.Session {
	return must(concurrency.NewSession(client, concurrency.WithTTL(ttl)))
}

func newMutex(session *concurrency.Session, name string) contestant {
	mutex := concurrency.NewMutex(session, name)
	return contestant{func() error { return mutex.Lock(ctx) }, func() error { return mutex.Unlock(ctx) }, mutex.Key}
}

func newElection(session *concurrency.Session, name string) contestant {
	election := concurrency.NewElection(session, name)
	campaign := func() error {
		if err := election.Campaign(ctx, "elected"); err != nil {
			return err
		}
		return election.Proclaim(ctx, "serving")
	}
	resign := func() error {
		key := election.Key()
		if !succeeded("resign", election.Resign(ctx)) {
			// After an error, Resign has forgotten the key.
			insist("delete", func() error { _, err := session.Client().Delete(ctx, key); return err })
		}
		return nil
	}
	return contestant{campaign, resign, election.Key}
}

// takeTurns lets three clients compete. Only one may hold the name, and each has a higher fence than the last.
func takeTurns(name string, newContestant func(*concurrency.Session, string) contestant) func() {
	var holders, lastFence atomic.Int64
	client := connect()
	for i := 1; i <= 3; i++ {
		own := newContestant(newSession(connect()), "go/"+name)
		repeat(fmt.Sprintf("%s %d", name, i), 0, func() {
			insist("acquire "+name, own.acquire)
			check(holders.Add(1) == 1, "the %s is held twice", name)
			kvs := must(client.Get(ctx, own.key())).Kvs
			check(len(kvs) == 1, "the holder of the %s has no key", name)
			fence := kvs[0].CreateRevision
			check(lastFence.Swap(fence) < fence, "fence %d of the %s is not the highest", fence, name)
			time.Sleep(10 * time.Millisecond)
			holders.Add(-1)
			insist("release "+name, own.release)
		})
	}
	return func() {
		left := must(client.Get(ctx, "go/"+name+"/", clientv3.WithPrefix())).Kvs
		check(len(left) == 0, "the %s still has the keys %v", name, left)
	}
}

// waitInLine has a Mutex and a Campaign that wait in one call through all failures.
func waitInLine(client *clientv3.Client) func() {
	var released atomic.Bool
	var holders []contestant
	won := make(chan bool)
	for name, newContestant := range map[string]func(*concurrency.Session, string) contestant{
		"go/held": newMutex, "go/led": newElection,
	} {
		holder, waiter := newContestant(newSession(client), name), newContestant(newSession(connect()), name)
		check(holder.acquire() == nil, "%s is not free", name)
		holders = append(holders, holder)
		go func(name string) {
			err := waiter.acquire()
			check(err == nil && released.Load(), "the wait for %s has ended early: %v", name, err)
			won <- true
		}(name)
		until(func() bool { return must(client.Get(ctx, name+"/", clientv3.WithPrefix())).Count == 2 })
	}
	return func() {
		released.Store(true)
		for _, holder := range holders {
			insist("release", holder.release)
			<-won
		}
	}
}

func number(stm concurrency.STM, key string) int64 {
	value, _ := strconv.ParseInt(stm.Get(key), 10, 64)
	return value
}

func add(stm concurrency.STM, key string, amount int64) {
	stm.Put(key, strconv.FormatInt(number(stm, key)+amount, 10))
}

// transfer moves amounts between accounts by STM. Their sum stays 0, and each acknowledged transfer counts once.
func transfer(client *clientv3.Client) func() {
	const accounts, counter = 5, "go/transfers"
	var acknowledged, unknown atomic.Int64
	account := func(i int) string { return fmt.Sprintf("go/account/%d", i%accounts) }
	audit := func(stm concurrency.STM) error {
		sum := int64(0)
		for i := 0; i < accounts; i++ {
			sum += number(stm, account(i))
		}
		check(sum == 0, "the accounts have the sum %d", sum)
		return nil
	}
	seed := must(strconv.ParseInt(os.Getenv("RAFTD_TEST_SEED"), 10, 64))
	for i := 1; i <= 3; i++ {
		chance := rand.New(rand.NewSource(seed + int64(i)))
		repeat(fmt.Sprintf("STM %d", i), 30*time.Millisecond, func() {
			from, amount := chance.Intn(accounts), chance.Int63n(100)
			_, err := concurrency.NewSTM(client, func(stm concurrency.STM) error {
				audit(stm)
				add(stm, account(from), -amount)
				add(stm, account(from+1), amount)
				add(stm, counter, 1)
				return nil
			})
			if succeeded("STM", err) {
				acknowledged.Add(1)
			} else {
				unknown.Add(1)
			}
		})
	}
	return func() {
		must(concurrency.NewSTM(client, func(stm concurrency.STM) error {
			extra := number(stm, counter) - acknowledged.Load()
			check(0 <= extra && extra <= unknown.Load(), "%d transfers beyond the acknowledged ones", extra)
			return audit(stm)
		}))
	}
}
