package updatectl

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/term"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/update/release"
)

// releasePassphraseVariable is for all keys; with _ROOT, _TARGETS and so on, for one role's.
const releasePassphraseVariable = "COREBOX_RELEASE_PASSPHRASE"

// releasePassphrases come from files, the environment or the terminal.
type releasePassphrases struct {
	call     *cli.Call
	files    map[string]string // by role; "" for all
	terminal *term.Terminal
	typed    string // most recently
	chosen   string // most recently, for a new key
}

func newReleasePassphrases(c *cli.Call, options []string) (*releasePassphrases, error) {
	p := &releasePassphrases{call: c, files: map[string]string{}}
	for _, option := range options {
		role, file, ok := strings.Cut(option, "=")
		if !ok || !slices.Contains(append(release.Roles(), bootRole), role) {
			role, file = "", option
		}
		if p.files[role] != "" {
			return nil, cli.Usagef("cannot use two passphrase files for the same keys: write ROLE=FILE")
		}
		var err error
		if p.files[role], err = release.ReadSecret(file); err != nil {
			return nil, err
		}
	}
	return p, nil
}

func (p *releasePassphrases) get(prompt release.Prompt) ([]byte, error) {
	if given := cmp.Or(
		p.files[prompt.Role], os.Getenv(releasePassphraseVariable+"_"+strings.ToUpper(prompt.Role)),
		p.files[""], os.Getenv(releasePassphraseVariable),
	); given != "" {
		return []byte(given), nil
	}
	if !prompt.New && !prompt.Retry && p.typed != "" {
		return []byte(p.typed), nil
	}
	in, ok := p.call.In.(*os.File)
	if !ok || !term.IsTerminal(int(in.Fd())) {
		return nil, fmt.Errorf("there is no terminal to ask for the passphrase: use --passphrase-file or set %s", releasePassphraseVariable)
	}
	// In raw mode Ctrl-C is input, so the terminal is restored after it too.
	state, err := term.MakeRaw(int(in.Fd()))
	if err != nil {
		return nil, err
	}
	defer func() { _ = term.Restore(int(in.Fd()), state) }()
	if p.terminal == nil {
		p.terminal = term.NewTerminal(struct {
			io.Reader
			io.Writer
		}{in, p.call.Err}, "")
	}
	if name := filepath.Base(prompt.File); prompt.New {
		p.typed, err = p.choose(name)
	} else {
		p.typed, err = p.terminal.ReadPassword("passphrase for " + name + ": ")
	}
	if err == io.EOF {
		err = errors.New("no passphrase was entered")
	}
	return []byte(p.typed), err
}

func (p *releasePassphrases) choose(name string) (string, error) {
	if p.chosen != "" {
		name += " (Enter for the previous one)"
	}
	first, err := p.terminal.ReadPassword("new passphrase for " + name + ": ")
	if err != nil || first == "" {
		return p.chosen, err
	}
	if p.chosen, err = p.terminal.ReadPassword("repeat it: "); err == nil && p.chosen != first {
		err = errors.New("the passphrases differ")
	}
	return first, err
}
