package become

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/tty"
	"github.com/corebox-os/corebox/pkg/login/become"
)

const maxSudoers = 1 << 20

type visudo struct {
	*cli.Call
	quiet, strict bool
}

// Visudo checks a sudoers file, or lets a person edit one and installs it if it is valid.
func Visudo(c *cli.Call) error {
	v := visudo{Call: c}
	var onlyChecks bool
	var file string
	o := c.Options("[FILE]", "visudo -f /etc/sudoers.d/ops\nvisudo -cf new-rules")
	o.Flag(&onlyChecks, 'c', "check", "only check; a FILE of - is standard input")
	o.Value(&file, 'f', "file", "FILE", "the file (default: /etc/sudoers and /etc/sudoers.d)")
	o.Flag(&v.quiet, 'q', "quiet", "with -c: print nothing")
	o.Flag(&v.strict, 's', "strict", "refuse an alias that is not defined")
	operands, err := parse(c, o)
	if err != nil {
		return err
	}
	if len(operands) > 1 || len(operands) == 1 && file != "" {
		return cli.Usagef("expected at most one file")
	}
	if len(operands) == 1 {
		file = operands[0]
	}
	if !onlyChecks {
		return v.edit(cmp.Or(file, "/etc/sudoers"))
	}
	text := ""
	if file != "" {
		if text, err = readSudoers(file); err != nil {
			return cli.Cannot("read", file, err)
		}
	}
	files, err := v.check(file, text)
	switch {
	case v.quiet && err != nil:
		return cli.Exit(cli.ExitFailure)
	case v.quiet || err != nil:
		return err
	}
	for _, name := range files {
		if _, err := fmt.Fprintf(c.Out, "%s: parsed OK\n", name); err != nil {
			return err
		}
	}
	return nil
}

func readSudoers(file string) (string, error) {
	input := os.Stdin
	if file != "-" {
		f, err := os.Open(file)
		if err != nil {
			return "", err
		}
		defer func() { _ = f.Close() }()
		input = f
	}
	text, err := io.ReadAll(io.LimitReader(input, maxSudoers+1))
	if len(text) > maxSudoers {
		return "", errors.New("it is larger than 1 MiB")
	}
	return string(text), err
}

// check prints the warnings about a text that stands for a file, or about the installed files.
func (v visudo) check(file, text string) (files []string, err error) {
	if file != "" && file != "-" {
		if file, err = filepath.Abs(file); err != nil { // for its includes
			return nil, err
		}
	}
	files, warnings, err := become.Check{Root: os.DirFS("/"), Group: "wheel", File: file, Text: text, Strict: v.strict}.Run()
	for _, warning := range warnings {
		if !v.quiet {
			_, _ = fmt.Fprintf(os.Stderr, "visudo: warning: %v\n", warning)
		}
	}
	return files, err
}

// edit works on FILE.tmp, which sudo does not read and which keeps edits that were not installed.
func (v visudo) edit(file string) error {
	dir, err := os.Open(filepath.Dir(file))
	if err != nil {
		return cli.Cannot("edit", file, err)
	}
	defer func() { _ = dir.Close() }()
	if err := unix.Flock(int(dir.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		return fmt.Errorf("cannot edit %s: another visudo is running", file)
	}
	before, err := readSudoers(file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return cli.Cannot("read", file, err)
	}
	draft := file + ".tmp"
	if err := atomicfile.Write(draft, []byte(before), 0o600); err != nil {
		return err
	}
	after, err := v.editUntilValid(draft)
	if err != nil {
		return fmt.Errorf("%w\n%s is unchanged, and your text is in %s", err, file, draft)
	}
	if after != before {
		if err := atomicfile.Write(file, []byte(after), 0o440); err != nil {
			return err
		}
	}
	return os.Remove(draft)
}

func (v visudo) editUntilValid(draft string) (string, error) {
	command := strings.Fields(cmp.Or(os.Getenv("SUDO_EDITOR"), os.Getenv("VISUAL"), os.Getenv("EDITOR")))
	if len(command) == 0 {
		command = []string{"vi"}
	}
	for {
		editor := exec.Command(command[0], append(command[1:], draft)...)
		editor.Stdin, editor.Stdout, editor.Stderr = os.Stdin, os.Stdout, os.Stderr
		if err := editor.Run(); err != nil {
			return "", cli.Cannot("run", command[0], err)
		}
		text, err := readSudoers(draft)
		if err != nil {
			return "", err
		}
		_, invalid := v.check(draft, text)
		if invalid == nil || !tty.Is(0) {
			return text, invalid
		}
		_, _ = fmt.Fprintf(os.Stderr, "%v\nEdit again? [Y/n] ", invalid)
		if answer, err := tty.ReadLine(os.Stdin); err != nil || strings.HasPrefix(strings.ToLower(answer), "n") {
			return "", invalid
		}
	}
}
