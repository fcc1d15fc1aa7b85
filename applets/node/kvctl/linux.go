//go:build !client

package kvctl

import (
	"os"
	"strings"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/pkg/base/tty"
)

// fitToBuild has work to do only in the client.
func fitToBuild(*ucli.App) {}

// askSecret asks on the terminal, whatever standard input is.
func askSecret(question string) (string, error) {
	terminal, err := os.OpenFile("/dev/tty", os.O_RDWR, 0)
	if err != nil {
		return "", err
	}
	defer func() { _ = terminal.Close() }()
	answer, err := tty.Secret(terminal, question)
	return strings.TrimSuffix(answer, "\n"), err
}
