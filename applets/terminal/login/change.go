package login

import (
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/corebox-os/corebox/pkg/base/account"
	"github.com/corebox-os/corebox/pkg/base/account/password"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/tty"
)

// shortest is the least number of bytes of a password.
const shortest = 8

// change asks for a new password and stores it.
func change(root string, secret account.Secret) error {
	answer, err := tty.Secret(os.Stdin, "New password: ")
	if err != nil {
		return cli.Cannot("read", "the new password", err)
	}
	if len(answer) < shortest {
		return fmt.Errorf("invalid password: it is shorter than %d characters", shortest)
	}
	again, err := tty.Secret(os.Stdin, "Retype new password: ")
	if err != nil {
		return cli.Cannot("read", "the new password", err)
	}
	if again != answer {
		return errors.New("the passwords do not match; nothing was changed")
	}
	if secret.Hash, err = password.Hash(answer); err != nil {
		return cli.Cannot("use", "this password", err)
	}
	secret.Changed = max(1, account.Day(time.Now())) // 0 would mean: change it at once
	return password.Store(root, secret)
}
