package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"google.golang.org/grpc"

	"github.com/corebox-os/corebox/scripts/kv/cluster"
	"github.com/corebox-os/corebox/scripts/kv/history"
)

// Clients of each member.
const (
	writers = 4
	holders = 1
)

// A load is all clients and what they have seen. Each client records alone; judge collects.
type load struct {
	start    time.Time
	stop     context.CancelFunc
	clients  sync.WaitGroup
	writers  []*writer
	holders  []*holder
	watchers []*watcher
}

func startLoad(ctx context.Context, members []*cluster.Member) (*load, error) {
	var conns []*grpc.ClientConn
	for _, m := range members {
		conn, err := m.Dial()
		if err != nil {
			return nil, err
		}
		conns = append(conns, conn)
	}
	l := &load{start: time.Now()}
	running, stop := context.WithCancel(ctx)
	l.stop = stop
	for i, conn := range conns {
		for range writers {
			w := newWriter(len(l.writers), conn, l.start)
			l.writers = append(l.writers, w)
			l.clients.Go(func() { w.run(running) })
		}
		for range holders {
			h := &holder{id: len(l.holders), conn: conn, start: l.start}
			l.holders = append(l.holders, h)
			l.clients.Go(func() { h.run(running) })
		}
		w := &watcher{conns: conns, next: i}
		l.watchers = append(l.watchers, w)
		go w.run(ctx) // on after the load: it has to see the last write
	}
	return l, nil
}

// judge ends the load and checks what the clients have recorded.
func (l *load) judge(ctx context.Context) error {
	l.stop()
	l.clients.Wait()
	var ops []history.Op
	for _, w := range l.writers {
		ops = append(ops, w.ops...)
	}
	last, err := l.writers[0].finish(ctx)
	if err != nil {
		return fmt.Errorf("cannot write after the faults: %w", err)
	}
	ops = append(ops, last)
	events, err := sameEvents(ctx, l.watchers, last.Revision)
	if err != nil {
		return err
	}
	var holds []history.Hold
	var early error
	for _, h := range l.holders {
		holds = append(holds, h.holds...)
		early = errors.Join(early, h.early)
	}
	fmt.Printf("%d operations, %d events, the lock held %d times\n", len(ops), len(events), len(holds))
	if len(events) < 1000 || len(holds) < 3 {
		return errors.New("too few operations completed for a meaningful check")
	}
	return errors.Join(history.Check(ops, events), history.CheckHolds(holds), early, l.reportRequests())
}

// reportRequests prints what became of each kind of request, and fails if one has never succeeded.
func (l *load) reportRequests() (err error) {
	for kind, name := range []string{history.Get: "get", history.Put: "put", history.Swap: "swap"} {
		succeeded, failed := 0, 0
		for _, w := range l.writers {
			succeeded += w.succeeded[kind]
			failed += w.failed[kind]
		}
		fmt.Printf("%s: %d succeeded, %d refused or timed out\n", name, succeeded, failed)
		if succeeded == 0 {
			err = fmt.Errorf("no %s has succeeded", name)
		}
	}
	return err
}
