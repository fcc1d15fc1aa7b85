package nodectl

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"strings"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/cluster/secret"
	"github.com/corebox-os/corebox/pkg/git/anchors"
	"github.com/corebox-os/corebox/pkg/model/gitsource"
	"github.com/corebox-os/corebox/pkg/node/config/document"
)

// followSettings changes what the options name, and keeps the rest.
func followSettings(ctx *ucli.Context, now gitsource.Settings) (next gitsource.Settings, err error) {
	for _, option := range []string{"branch", "path", "secret", "ca", "known-hosts", "signers", "sops-key"} {
		if ctx.IsSet(option) && ctx.String(option) == "" { // as from a variable that is not set
			return next, cli.Usagef("--%s is empty", option)
		}
	}
	next = now.ForURL(cmp.Or(ctx.Args().First(), now.URL))
	next.Context = cmp.Or(ctl.SelectedCluster(ctx).Name, next.Context)
	if ctx.IsSet("branch") {
		next.Branch = branchOf(ctx.String("branch"))
	}
	if ctx.IsSet("path") {
		next.Path = directoryOf(ctx.String("path"))
	}
	if ctx.IsSet("interval") {
		next.Interval = ctx.Duration("interval")
	}
	next.SOPSKey = cmp.Or(ctx.String("sops-key"), next.SOPSKey)
	if next.SOPSKey == "off" {
		next.SOPSKey = ""
	}
	if err := takeFollowTrust(ctx, &next); err != nil {
		return next, err
	}
	if err := next.Check(); err != nil {
		return next, cli.Usagef("%w", err)
	}
	if next.Source() != now.Source() {
		return next.Requesting(), nil
	}
	return next, nil
}

func branchOf(text string) string {
	if text == "HEAD" {
		return ""
	}
	return strings.TrimPrefix(text, "refs/heads/")
}

func directoryOf(text string) string {
	clean := strings.TrimPrefix(path.Clean(strings.ReplaceAll(text, `\`, "/")), "/")
	if clean == "." {
		return ""
	}
	return clean
}

// takeFollowTrust takes the options about the login, the server and the signers.
func takeFollowTrust(ctx *ucli.Context, s *gitsource.Settings) error {
	switch name := ctx.String("secret"); name {
	case "":
	case "off":
		s.Secret = ""
	default:
		if err := secret.CheckName(name); err != nil {
			return cli.Usagef("--secret: %w", err)
		}
		s.Secret = name
	}
	l, err := gitsource.ParseURL(s.URL)
	if err != nil {
		return err
	}
	if ctx.IsSet("known-hosts") && !l.IsSSH {
		return cli.Usagef("--known-hosts is only for SSH")
	}
	if err := takeKeys(ctx, "ca", &s.CA, anchors.CAs); err != nil {
		return err
	}
	if err := takeKeys(ctx, "signers", &s.Signers, anchors.Signers); err != nil {
		return err
	}
	return takeKeys(ctx, "known-hosts", &s.HostKeys, func(text []byte) ([]string, error) { return anchors.HostKeys(text, l.Address) })
}

// takeKeys reads the file that an option names. The word off gives the zero value.
func takeKeys[T string | []string | gitsource.Signers](ctx *ucli.Context, option string, into *T, parse func([]byte) (T, error)) error {
	name := ctx.String(option)
	switch name {
	case "":
		return nil
	case "off":
		*into = *new(T)
		return nil
	}
	text, err := readKeys(name)
	if err == nil {
		*into, err = parse(document.Normalize(text))
	}
	if err != nil {
		return fmt.Errorf("--%s: %w", option, cli.Cannot("use", name, err))
	}
	return nil
}

func readKeys(name string) ([]byte, error) {
	file, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer func() { _ = file.Close() }() // it was only read
	text, err := io.ReadAll(io.LimitReader(file, gitsource.MaxKeys+1))
	if len(text) > gitsource.MaxKeys {
		return nil, errors.New("it is larger than 256 KiB")
	}
	return text, err
}
