//go:build !client

package provision

import (
	"errors"
	"os"

	"github.com/coreos/ignition/v2/config/v3_5/types"

	"github.com/corebox-os/corebox/pkg/base/account"
	"github.com/corebox-os/corebox/pkg/node/config/document"
	"github.com/corebox-os/corebox/pkg/node/plan"
)

// ErrUserExists is AddUser's error for a name that is taken.
var ErrUserExists = errors.New("the user exists")

// AddUser creates a user below root in one transaction, apart from the applied config.
func AddUser(root string, user types.PasswdUser) error {
	n := &Node{Root: root}
	return n.locked(func() error {
		db, err := account.Read(os.DirFS(root))
		if err != nil {
			return err
		}
		if _, err := db.Find(user.Name); err == nil {
			return ErrUserExists
		}
		if n.undoLog().Open() {
			return errOnTrial
		}
		var report document.Report
		p := plan.Make(accountsOnly([]types.PasswdUser{user}), plan.Node{System: system{n.tree()}, InService: true}, &report)
		if report.Failed() {
			return errors.New(report.Errors()[0].Message)
		}
		if err := n.undoLog().Apply(p.Changes); err != nil {
			return err
		}
		return n.undoLog().Commit()
	})
}
