package main

import (
	"bytes"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/scripts/kv/cluster"
	"github.com/corebox-os/corebox/scripts/kv/load"
)

func (s store) endpoints() []string {
	return lists.Map(s, (*cluster.Member).Endpoint)
}

// ready waits until the first member answers a linearizable read.
func (s store) ready() error {
	var err error
	for start := time.Now(); time.Since(start) < 2*time.Minute; time.Sleep(time.Millisecond) {
		if _, err = load.Run(s.endpoints(), 1, 1, 0, always(get("ready"))); err == nil {
			return nil
		}
	}
	return fmt.Errorf("not ready: %w", err)
}

// cpu returns the processor time that the members have used, in microseconds.
func (s store) cpu() float64 {
	var ticks float64
	for _, m := range s {
		stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", m.PID()))
		fields := strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+1:]))
		for _, field := range fields[11:13] { // user and system
			n, _ := strconv.ParseFloat(field, 64)
			ticks += n
		}
	}
	return ticks * 1e6 / 100 // USER_HZ
}

// memory returns a line of the first member's /proc/PID/status, in MiB.
func (s store) memory(name string) float64 {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", s[0].PID()))
	_, rest, _ := strings.Cut(string(status), name+":")
	kib, _, _ := strings.Cut(strings.TrimSpace(rest), " ")
	n, _ := strconv.ParseFloat(kib, 64)
	return n / 1024
}

// forgetPeak has VmHWM begin anew.
func (s store) forgetPeak() error {
	return os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", s[0].PID()), []byte("5"), 0)
}

// request encodes a message for one of the store's services.
func request(method string, message proto.Message) *load.Request {
	encoded, err := proto.Marshal(message)
	if err != nil {
		panic(err) // no message here can fail
	}
	return &load.Request{Method: "/etcdserverpb." + method, Message: encoded}
}

func always(r *load.Request) func() *load.Request { return func() *load.Request { return r } }
