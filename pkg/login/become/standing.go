package become

import (
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/corebox-os/corebox/pkg/base/account"
)

var errExpired = errors.New("the account has expired")

// checkAccount refuses an expired account, as pam_unix does for the original sudo.
func checkAccount(root fs.FS, name string) error {
	secrets, err := account.ReadSecrets(root)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("cannot check the account of %s: %w", name, err)
	}
	if account.FindSecret(secrets, name).Closed(time.Now()) {
		return fmt.Errorf("cannot serve %s: %w", name, errExpired)
	}
	return nil
}
