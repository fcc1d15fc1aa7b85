//go:build !client

package gitsync

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"syscall"

	"github.com/sirupsen/logrus"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/local"
)

// Each try has a process of its own, so that noded does not keep the memory of a plan.

// TryOperand is the operand with which noded has to call ServeTry.
const TryOperand = "try-commit"

// An order is a try, with what its process needs of the leader.
type order struct {
	Try    try
	Access local.Access
	Dir    string
	Fences []keyspace.Fence
}

func (r Replica) tryInProcess(ctx context.Context, _ *clientv3.Client, t try) (v verdict, err error) {
	input, err := json.Marshal(order{Try: t, Access: r.Access, Dir: r.Dir, Fences: keyspace.FencesOf(ctx)})
	if err != nil {
		return v, err
	}
	defer checkout{Replica: r}.remove() // which a process that is killed cannot do
	cmd := exec.CommandContext(ctx, "/proc/self/exe", TryOperand)
	cmd.Args[0], cmd.Stdin, cmd.Stderr = "noded", bytes.NewReader(input), os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	output, err := cmd.Output()
	if err == nil {
		err = json.Unmarshal(output, &v)
	}
	if err != nil { // it may lack memory, so it is not started again at once
		v = paths{root: r.Dir}.verdictOf(fmt.Errorf("the process that applies it has failed: %w", err))
		v.Commit = t.Attempt.Commit
	}
	return v, nil
}

// ServeTry reads a try from the leader, carries it out, and writes how it has ended.
func ServeTry(ctx context.Context, in io.Reader, out io.Writer, applets []string, log *logrus.Entry) error {
	var o order
	if err := json.NewDecoder(in).Decode(&o); err != nil {
		return fmt.Errorf("cannot read the commit to apply: %w", err)
	}
	r := Replica{Access: o.Access, Applets: applets, Dir: o.Dir, Log: log}
	return o.Access.Use(ctx, func(store *clientv3.Client) error {
		v, err := r.carryOut(keyspace.WithFences(ctx, o.Fences), store, o.Try)
		if err != nil {
			return err
		}
		return json.NewEncoder(out).Encode(v)
	})
}
