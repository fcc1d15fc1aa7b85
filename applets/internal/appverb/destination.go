package appverb

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	ucli "github.com/urfave/cli/v2"
	"golang.org/x/term"

	"github.com/corebox-os/corebox/applets/internal/repeated"
	"github.com/corebox-os/corebox/pkg/app/client/apps"
	"github.com/corebox-os/corebox/pkg/base/cli"
)

// AccessOptions are the options that open a destination of backups. The fields name the two options whose
// usual names `nodectl install` has given another meaning.
type AccessOptions struct{ SSHKey, Image string }

// Flags returns the options.
func (o AccessOptions) Flags() []ucli.Flag {
	return []ucli.Flag{
		&ucli.StringFlag{Name: "password-file", Usage: "read the password from the first line of `FILE` (default: $RESTIC_PASSWORD, or ask)"},
		listFlag("env", "give restic a variable, as `NAME=VALUE`, or as NAME to take this shell's; may be repeated"),
		&ucli.StringFlag{Name: o.SSHKey, Usage: "the private key for SFTP, in `FILE`"},
		&ucli.StringFlag{Name: "known-hosts", Usage: "the `FILE` with what ssh-keyscan prints for that server"},
		&ucli.StringFlag{Name: "ca-cert", Usage: "trust the CA in `FILE` for the connection to the destination"},
		listFlag("add-file", "give restic's container a file, as `PATH=FILE`; may be repeated"),
		&ucli.StringFlag{Name: o.Image, Usage: "an `IMAGE` that has restic"},
	}
}

// Destination returns what the options say, without the password.
func (o AccessOptions) Destination(ctx *ucli.Context, repository string) (apps.Destination, error) {
	d := apps.Destination{
		Repository: repository, Image: ctx.String(o.Image), Environment: map[string]string{}, Files: map[string]string{},
		SSHKey: absolute(ctx.String(o.SSHKey)), KnownHosts: absolute(ctx.String("known-hosts")), CACert: absolute(ctx.String("ca-cert")),
	}
	for _, variable := range repeated.Of(ctx, "env") {
		name, value, hasValue := strings.Cut(variable, "=")
		if !hasValue {
			value = os.Getenv(name)
		}
		if name == "" || value == "" {
			return d, cli.Usagef("--env %s has no value; export that variable, or give NAME=VALUE", name)
		}
		d.Environment[name] = value
	}
	for _, pair := range repeated.Of(ctx, "add-file") {
		target, file, _ := strings.Cut(pair, "=")
		if file == "" {
			return d, cli.Usagef("--add-file takes PATH=FILE, such as /key.json=./key.json")
		}
		d.Files[target] = absolute(file)
	}
	return d, nil
}

// absolute leaves a name as it is if it cannot tell, and the reader then reports it.
func absolute(name string) string {
	if whole, err := filepath.Abs(name); err == nil && name != "" {
		return whole
	}
	return name
}

// BackupPassword returns the password of a destination. It calls ask only if a person is there, and nothing else gives it.
func (c *Command) BackupPassword(ctx *ucli.Context, ask func() (string, error)) (string, error) {
	const maxPassword = 1024
	if ctx.IsSet("password-file") {
		file, err := os.Open(ctx.String("password-file"))
		if err != nil {
			return "", fmt.Errorf("cannot read the password: %w", err)
		}
		defer func() { _ = file.Close() }() // it was only read
		text, err := io.ReadAll(io.LimitReader(file, maxPassword+1))
		line, _, _ := strings.Cut(strings.TrimPrefix(string(text), "\ufeff"), "\n")
		if len(line) > maxPassword {
			return "", fmt.Errorf("the password may have %d bytes", maxPassword)
		}
		return strings.TrimSuffix(line, "\r"), err
	}
	if password := os.Getenv("RESTIC_PASSWORD"); password != "" {
		return password, nil
	}
	if !c.IsInteractive() {
		return "", cli.Usagef("missing password: give --password-file FILE, or set RESTIC_PASSWORD")
	}
	return ask()
}

// AskPassword reads a line from the terminal without showing it. It needs IsInteractive.
func (c *Command) AskPassword(question string) (string, error) {
	_ = c.Out.Flush()                  // for the order of the lines
	_, _ = fmt.Fprint(c.Err, question) // the read reports a lost terminal
	password, err := term.ReadPassword(int(c.In.(*os.File).Fd()))
	_, _ = fmt.Fprintln(c.Err)
	if err != nil {
		return "", fmt.Errorf("cannot read the password: %w", err)
	}
	return string(password), nil
}
