package kvctl

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	ucli "github.com/urfave/cli/v2"
	clientv3 "go.etcd.io/etcd/client/v3"
)

func (t *tool) edit() *ucli.Command {
	return &ucli.Command{
		Name: "edit", ArgsUsage: "KEY", Usage: "Edit a value with $VISUAL, $EDITOR or vi", Description: t.Name + " edit /web/config",
		Action: t.connected(operands{1, 1, "edit needs one key"}, edit),
	}
}

// edit writes only when nobody else has changed the key meanwhile. Otherwise the text is
// kept.
func edit(ctx context.Context, r *request) (err error) {
	key := r.args[0]
	found, err := timed{r.store, r}.Get(ctx, key)
	if err != nil {
		return err
	}
	var before []byte
	revision, options := int64(0), []clientv3.OpOption(nil)
	if len(found.Kvs) > 0 {
		before, revision = found.Kvs[0].GetValue(), found.Kvs[0].GetModRevision()
		options = append(options, clientv3.WithIgnoreLease())
	}
	dir, err := os.MkdirTemp("", "kvctl")
	if err != nil {
		return err
	}
	file := filepath.Join(dir, filepath.Base(filepath.Clean("/"+key)))
	if file == dir || runtime.GOOS == "windows" { // which refuses many names
		file = filepath.Join(dir, "value")
	}
	after, err := change(file, before)
	if err != nil {
		return errors.Join(err, os.RemoveAll(dir))
	}
	if bytes.Equal(before, after) {
		fmt.Fprintln(r.tool.Out, "unchanged")
		return os.RemoveAll(dir)
	}
	ctx, cancel := r.within(ctx)
	defer cancel()
	written, err := r.store.Txn(ctx).If(clientv3.Compare(clientv3.ModRevision(key), "=", revision)).
		Then(clientv3.OpPut(key, string(after), options...)).Commit()
	if err == nil && !written.Succeeded {
		err = fmt.Errorf("cannot update %s: it was modified concurrently", key)
	}
	if err != nil {
		return fmt.Errorf("%w; your text is in %s", err, file)
	}
	fmt.Fprintln(r.tool.Out, "OK")
	return os.RemoveAll(dir)
}

// change lets a person edit text.
func change(file string, text []byte) ([]byte, error) {
	if err := os.WriteFile(file, text, 0o600); err != nil {
		return nil, err
	}
	editor := "vi"
	if runtime.GOOS == "windows" {
		editor = "notepad"
	}
	editor = cmp.Or(os.Getenv("VISUAL"), os.Getenv("EDITOR"), editor)
	cmd := exec.Command("/bin/sh", "-c", editor+` "$1"`, "sh", file) // it may have options
	if runtime.GOOS == "windows" {
		cmd = exec.Command("cmd", slices.Concat([]string{"/c"}, strings.Fields(editor), []string{file})...)
	}
	cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, os.Stdout, os.Stderr
	if err := cmd.Run(); err != nil {
		return nil, fmt.Errorf("cannot edit with %s: %w", editor, err)
	}
	return os.ReadFile(file)
}
