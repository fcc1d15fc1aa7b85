package lab

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"syscall"
)

// A Terminal is a T that talks to a person. A program that has one ends with Exit.
type Terminal struct {
	name     string
	ctx      context.Context
	cleanups []func()
}

// NewTerminal returns one whose context ends with an interrupt. name is the program's.
func NewTerminal(name string) *Terminal {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	return &Terminal{name: name, ctx: ctx, cleanups: []func(){stop}}
}

func (t *Terminal) Name() string                    { return t.name }
func (t *Terminal) Context() context.Context        { return t.ctx }
func (t *Terminal) Helper()                         {}
func (t *Terminal) Cleanup(f func())                { t.cleanups = append(t.cleanups, f) }
func (t *Terminal) Logf(format string, args ...any) { fmt.Printf(format+"\n", args...) }

func (t *Terminal) Fatalf(format string, args ...any) {
	fmt.Fprintf(os.Stderr, "%s: %s\n", t.name, fmt.Sprintf(format, args...))
	t.Exit(1)
}

func (t *Terminal) TempDir() string {
	dir, err := os.MkdirTemp("", "corebox-"+t.name)
	if err != nil {
		t.Fatalf("%v", err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}

// Exit runs the clean-ups and ends the program.
func (t *Terminal) Exit(code int) {
	for _, cleanup := range slices.Backward(t.cleanups) {
		cleanup()
	}
	os.Exit(code)
}
