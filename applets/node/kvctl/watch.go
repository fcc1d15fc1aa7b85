package kvctl

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"sync"

	ucli "github.com/urfave/cli/v2"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/applets/node/kvctl/internal/line"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/kv/exitcode"
)

func (t *tool) watch() *ucli.Command {
	return &ucli.Command{
		Name: "watch", ArgsUsage: "[KEY [RANGE-END]] [-- PROGRAM [ARGUMENT...]]",
		Usage:       "Watch keys for changes, optionally running a program for each",
		Description: t.Name + " watch --prefix /web/\n" + t.Name + " watch --prefix /web/ -- systemctl reload web",
		Flags: append(watchFlags(),
			&ucli.BoolFlag{Name: "interactive", Aliases: []string{"i"}, Usage: "read watch commands from standard input"}),
		Action: t.connected(operands{0, -1, ""}, watch),
	}
}

func watchFlags() []ucli.Flag {
	return []ucli.Flag{
		&ucli.BoolFlag{Name: "prefix", Usage: "select all keys with the prefix KEY"},
		&ucli.Int64Flag{Name: "rev", Usage: "start at `REVISION`, which may be in the past"},
		&ucli.BoolFlag{Name: "prev-kv", Usage: "also print the previous key-value pairs"},
		&ucli.BoolFlag{Name: "progress-notify", Usage: "request periodic progress notifications"},
	}
}

// A watcher prints one watch, or several at once.
type watcher struct {
	*request
	printing sync.Mutex
}

func watch(ctx context.Context, r *request) error {
	w := &watcher{request: r}
	if r.Bool("interactive") {
		return w.interactive(ctx)
	}
	program := r.tool.program
	if program != nil && len(program) == 0 {
		return exitcode.Errorf(exitcode.BadArgs, "bad number of arguments (found separator --, but no commands)")
	}
	changes, err := w.begin(ctx, r.Context, r.args[:len(r.args)-len(program)])
	if err != nil {
		return err
	}
	if err := w.follow(ctx, changes, program); err != nil {
		return err
	}
	return exitcode.Errorf(exitcode.Interrupted, "watch is canceled by the server")
}

// interactive begins a watch for every line of standard input.
func (w *watcher) interactive(ctx context.Context) error {
	in := bufio.NewScanner(w.tool.In)
	failed := make(chan error, 1)
	lines := make(chan string)
	go func() {
		defer close(lines)
		for in.Scan() {
			lines <- in.Text()
		}
	}()
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case err := <-failed:
			return err
		case text, ok := <-lines:
			if !ok {
				return exitcode.Errorf(exitcode.InvalidInput, "error reading watch request line: %w", errors.Join(in.Err(), errEnd))
			}
			if err := w.typed(ctx, text, failed); err != nil {
				fmt.Fprintf(w.tool.Err, "Invalid command %s (%v)\n", text, err)
			}
		}
	}
}

var errEnd = errors.New("EOF")

func (w *watcher) typed(ctx context.Context, text string, failed chan<- error) error {
	words, err := line.Words(text)
	if err != nil {
		return err
	}
	if len(words) == 0 || words[0] != "watch" && words[0] != "progress" {
		return errors.New("watch and progress supported")
	}
	var program []string
	if at := slices.Index(words, "--"); at >= 0 {
		words, program = words[:at], words[at+1:]
	}
	return parseTyped(words,
		&ucli.Command{Name: "progress", Action: func(*ucli.Context) error {
			return w.store.RequestProgress(clientv3.WithRequireLeader(ctx))
		}},
		&ucli.Command{Name: "watch", Flags: watchFlags(), Action: func(flags *ucli.Context) error {
			changes, err := w.begin(ctx, flags, flags.Args().Slice())
			if err != nil {
				return err
			}
			go func() {
				if err := w.follow(ctx, changes, program); err != nil {
					failed <- err
				}
			}()
			return nil
		}})
}

// begin starts a watch of the keys in args, or else in the environment.
func (w *watcher) begin(ctx context.Context, flags *ucli.Context, args []string) (clientv3.WatchChan, error) {
	key, end := variable("WATCH_KEY"), variable("WATCH_RANGE_END")
	switch {
	case key == "" && end != "":
		return nil, exitcode.Errorf(exitcode.BadArgs, "ETCDCTL_WATCH_KEY is empty but got ETCDCTL_WATCH_RANGE_END=%q", end)
	case key != "" && len(args) > 0:
		return nil, exitcode.Errorf(exitcode.BadArgs, "bad number of arguments (found conflicting environment key)")
	case key != "" && end != "":
		args = []string{key, end}
	case key != "":
		args = []string{key}
	}
	if len(args) == 0 || len(args) > 2 {
		return nil, exitcode.Errorf(exitcode.BadArgs, "bad number of arguments")
	}
	options := []clientv3.OpOption{clientv3.WithRev(flags.Int64("rev"))}
	if len(args) == 2 {
		if flags.Bool("prefix") {
			return nil, exitcode.Errorf(exitcode.BadArgs, "`range_end` and `--prefix` are mutually exclusive")
		}
		options = append(options, clientv3.WithRange(args[1]))
	}
	if flags.Bool("prefix") {
		options = append(options, clientv3.WithPrefix())
	}
	if flags.Bool("prev-kv") {
		options = append(options, clientv3.WithPrevKV())
	}
	if flags.Bool("progress-notify") {
		options = append(options, clientv3.WithProgressNotify())
	}
	return w.store.Watch(clientv3.WithRequireLeader(ctx), args[0], options...), nil
}

func variable(name string) string {
	return cmp.Or(lists.Map(env(name), os.Getenv)...)
}

// follow prints what changes, and runs the program for each event, until the server ends
// the watch.
func (w *watcher) follow(ctx context.Context, changes clientv3.WatchChan, program []string) error {
	for response := range changes {
		if response.Canceled {
			fmt.Fprintf(w.tool.Err, "watch was canceled (%v)\n", response.Err())
		}
		if err := w.print(&response); err != nil {
			return err
		}
		if len(program) == 0 {
			continue
		}
		for _, event := range response.Events {
			if err := w.run(ctx, program, response.Header.GetRevision(), event); err != nil {
				return exitcode.Errorf(exitcode.Failure, "command %q error (%w)", program, err)
			}
		}
	}
	return nil
}

func (w *watcher) print(response *clientv3.WatchResponse) error {
	w.printing.Lock()
	defer w.printing.Unlock()
	if response.IsProgressNotify() {
		fmt.Fprintf(w.tool.Out, "progress notify: %d\n", response.Header.GetRevision())
	}
	if err := w.out.Watch(response); err != nil {
		return err
	}
	return w.tool.Out.Flush()
}

func (w *watcher) run(ctx context.Context, program []string, revision int64, event *clientv3.Event) error {
	cmd := exec.CommandContext(ctx, program[0], program[1:]...)
	cmd.Env = append(os.Environ(),
		fmt.Sprintf("ETCD_WATCH_REVISION=%d", revision),
		fmt.Sprintf("ETCD_WATCH_EVENT_TYPE=%q", event.GetType()),
		fmt.Sprintf("ETCD_WATCH_KEY=%q", event.GetKv().GetKey()),
		fmt.Sprintf("ETCD_WATCH_VALUE=%q", event.GetKv().GetValue()))
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	return cmd.Run()
}
