package vm

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"sync"
	"syscall"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/pkg/base/tty"
	"github.com/corebox-os/corebox/pkg/vm"
)

// attach runs a node's console on this terminal, and beside alongside it.
func (v verbs) attach(s *vm.Set, name string, beside func(context.Context, io.Writer)) error {
	nodes, err := s.Nodes(name)
	if err != nil {
		return err
	}
	console, err := nodes[0].Console(os.Stdout)
	if err != nil {
		return err
	}
	signal.Ignore(syscall.SIGPIPE) // a closed pipe must not leave the terminal raw
	if restore, err := tty.Raw(syscall.Stdin); err == nil {
		defer func() {
			restore()
			_, _ = fmt.Fprintln(v.Err)
		}()
	}
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancel(v.ctx)
	defer cancel()
	running.Go(func() { beside(ctx, console) })
	return console.Attach(ctx, v.In)
}

func (v verbs) console(flags *ucli.Context, s *vm.Set) error {
	if err := atMost(flags, 1); err != nil {
		return err
	}
	name := cmp.Or(flags.Args().First(), "node1")
	err := v.attach(s, name, func(_ context.Context, screen io.Writer) {
		_, _ = fmt.Fprintf(screen, "Console of %s. Press Enter for a prompt; ctrl-a d detaches.\n", name)
	})
	switch {
	case errors.Is(err, vm.ErrStop):
		return s.Down(v.ctx, false, name)
	case errors.Is(err, vm.ErrDetach):
		return nil
	}
	return err
}

// attend shows node1 booting, and what await returns once the firmware can no longer clear it
// from the screen. The nodes stop with the command, unless the user detaches.
func (v verbs) attend(s *vm.Set, await func(context.Context, *vm.Set) (string, error)) error {
	booted := false
	err := v.attach(s, "node1", func(ctx context.Context, screen io.Writer) {
		text, err := await(ctx, &vm.Set{Dir: s.Dir, Progress: screen})
		if booted = err == nil; err != nil {
			text += fmt.Sprintf("%s: %v\n", v.Name, err)
		}
		if ctx.Err() == nil {
			_, _ = io.WriteString(screen, text)
		}
	})
	if errors.Is(err, vm.ErrDetach) {
		_, err := fmt.Fprintln(v.Err, "The nodes keep running; 'corebox vm down' stops them.")
		return err
	}
	if errors.Is(err, vm.ErrStop) {
		err = nil
	}
	// After a signal, whoever sent it will not wait for an orderly shutdown.
	if v.ctx.Err() != nil {
		return errors.Join(err, s.Down(context.Background(), true))
	}
	return errors.Join(err, s.Down(v.ctx, !booted))
}
