package sshd

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/crypto/ssh"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/login/session"
	"github.com/corebox-os/corebox/pkg/login/sshconfig"
)

const keyCommandTimeout = 20 * time.Second

// runKeyCommand returns the output of AuthorizedKeysCommand or AuthorizedPrincipalsCommand.
// tokens are pairs of a token and its value, besides those of the user and the key.
func (d *doorman) runKeyCommand(keyword string, a admission, key ssh.PublicKey, tokens ...string) ([]byte, error) {
	if !a.settings.Has(keyword + "user") {
		return nil, fmt.Errorf("%suser is not set", keyword)
	}
	runner, err := session.Find(d.server.files(), strings.ReplaceAll(a.settings.Value(keyword+"user"), "%u", a.person.Name))
	if err != nil {
		return nil, err
	}
	words := a.settings.Command(keyword)
	program, err := filepath.EvalSymlinks(words[0])
	if err != nil {
		return nil, err
	}
	if err := sshconfig.CheckRootOwned(program, os.Stat); err != nil {
		return nil, err
	}
	if len(words) == 1 {
		words = append(words, "%u")
	}
	replacer := strings.NewReplacer(slices.Concat(sshconfig.UserTokens(a.person.User), tokens, []string{
		"%f", ssh.FingerprintSHA256(plainKey(key)), "%k", encode(key), "%t", key.Type(), "%C", d.endpoints(),
	})...)
	ctx, cancel := context.WithTimeout(context.Background(), keyCommandTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, program)
	cmd.Args = slices.Concat(words[:1], lists.Map(words[1:], replacer.Replace))
	var output boundedBuffer
	cmd.Env, cmd.Dir, cmd.Stdout, cmd.WaitDelay = runner.Environ(), "/", &output, time.Second
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: runner.UID, Gid: runner.GID, Groups: runner.Groups}}
	if err := cmd.Run(); err != nil {
		return nil, fmt.Errorf("cannot run %s: %w", words[0], err)
	}
	return output.text.Bytes(), nil
}

func encode(key ssh.PublicKey) string { return base64.StdEncoding.EncodeToString(key.Marshal()) }

type boundedBuffer struct{ text bytes.Buffer }

func (b *boundedBuffer) Write(p []byte) (int, error) {
	if b.text.Len()+len(p) > maxKeyFile {
		return 0, errors.New("the output is larger than 1 MiB")
	}
	return b.text.Write(p)
}
