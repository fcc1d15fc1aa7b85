//go:build !client

package follower

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime/debug"

	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/node/provision"
)

// HelperVerb is the hidden verb of nodectl that runs Serve.
const HelperVerb = "group-trial"

// A Verb is what a Machine is asked to do; see provision.Node's methods for groups.
type Verb string

// The verbs.
const (
	Try     Verb = "try"
	Confirm Verb = "confirm"
	Revert  Verb = "revert"
)

// A Request is for a Machine.
type Request struct {
	Verb   Verb            `json:"verb"`
	Trial  provision.Trial `json:"trial"`
	Reason string          `json:"reason,omitempty"` // for Revert
	Cause  errcode.Cause   `json:"cause,omitzero"`   // of Reason
	// Resume makes Revert also end the drain. It waits for the services of Trial.ID for at most Trial.Timeout.
	// A Confirm with Resume goes on to do the same, which saves a process. Reply.IsEnded says whether it has.
	Resume bool `json:"resume,omitempty"`
	// Project limits the request to the trial of one Compose project.
	Project string `json:"project,omitempty"`
	// Limits has, for Try, the limits of the Compose services by GROUP/SERVICE.
	Limits map[string]project.Limits `json:"limits,omitempty"`
}

// A Reply is a Machine's answer.
type Reply struct {
	Failure string            `json:"failure,omitempty"`
	Cause   errcode.Cause     `json:"cause,omitzero"` // of Failure
	Held    map[string]string `json:"held,omitempty"` // after Revert
	// IsCommitted says after Try that the node has confirmed this transaction before, and that nothing was tried.
	IsCommitted bool `json:"isCommitted,omitempty"`
	// IsEnded says after Confirm that no Revert is needed, and that Held and Kept are set.
	IsEnded bool `json:"isEnded,omitempty"`
	// Kept is, after the Revert of one project, its entry of rollout.Progress.Kept.
	Kept map[string]string `json:"kept,omitempty"`
}

// A Machine changes a node's files and units. An error means that the outcome is unknown,
// and that the request should be repeated.
type Machine func(context.Context, Request) (Reply, error)

// Helper returns a Machine that starts a process for each request. The planner's memory is
// then not noded's and, in a scope of its own, the process survives a config that restarts noded.
func Helper(root local.Root) Machine {
	return func(ctx context.Context, request Request) (reply Reply, err error) {
		if request.Verb == Revert || request.Resume { // the last request of a turn
			defer debug.FreeOSMemory() // an idle noded would keep its copies of the documents for minutes
		}
		cmd := &exec.Cmd{Path: "/proc/self/exe", Args: []string{"nodectl", HelperVerb}}
		if root == "/" && request.Verb != Confirm {
			cmd = exec.Command("systemd-run", "--scope", "--quiet", "--collect", "--description=Group configuration", "/usr/bin/nodectl", HelperVerb)
		}
		input, err := json.Marshal(request)
		if err != nil {
			return reply, err
		}
		var output bytes.Buffer
		cmd.Stdin, cmd.Stdout, cmd.Stderr = bytes.NewReader(input), &output, os.Stderr
		exited := make(chan error, 1)
		go func() { exited <- cmd.Run() }()
		select {
		case <-ctx.Done(): // the process ends its work; the next request finds the result
			return reply, ctx.Err()
		case err = <-exited:
		}
		if err == nil {
			err = json.Unmarshal(output.Bytes(), &reply)
		}
		if err != nil {
			return reply, fmt.Errorf("cannot run nodectl %s: %w", HelperVerb, err)
		}
		return reply, nil
	}
}

// Serve is the other side of Helper.
func Serve(ctx context.Context, node *provision.Node, in io.Reader, out io.Writer) (err error) {
	var request Request
	if err := json.NewDecoder(in).Decode(&request); err != nil {
		return fmt.Errorf("cannot read the request: %w", err)
	}
	node = node.Project(request.Project)
	var reply Reply
	switch request.Verb {
	case Try:
		reply.IsCommitted = isCommitted(node.Root, request)
		if reply.IsCommitted {
			node.EndTransactions([]string{request.Trial.Documents[0].Group})
		} else {
			err = try(ctx, node, request.Trial, request.Limits)
		}
	case Confirm:
		err = node.ConfirmGroups(request.Trial.ID)
		if err == nil && request.Resume { // the trial is final whatever follows, and a Revert repeats what fails here
			reply.IsEnded = end(ctx, node, request, &reply) == nil
		}
	case Revert:
		err = end(ctx, node, request, &reply)
	default:
		return fmt.Errorf("unknown verb %q", request.Verb)
	}
	if err != nil {
		reply.Failure, reply.Cause = err.Error(), errcode.CauseOf(err)
	}
	return json.NewEncoder(out).Encode(reply)
}

// end undoes a trial that was not confirmed, and adds to a reply what the node has afterwards.
func end(ctx context.Context, node *provision.Node, request Request, reply *Reply) (err error) {
	reply.Held, err = node.RevertGroups(request.Cause.Mark(errcode.Other.Received(request.Reason)))
	if request.Resume {
		node.ResumeServices(ctx, request.Trial.ID, request.Trial.Timeout)
	}
	if request.Resume && err == nil {
		pruneDefinitions(node, request.Project)
		reply.Kept = projectdir.Local{Root: node.Root, Group: request.Project}.KeptImages()
	}
	return err
}
