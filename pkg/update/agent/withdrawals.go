package agent

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"

	"github.com/corebox-os/corebox/pkg/base/jsonfile"
	"github.com/corebox-os/corebox/pkg/update/internal/plan"
	"github.com/corebox-os/corebox/pkg/update/manifest"
)

// withdrawalsFile has the withdrawals that the node has seen. It is apart from the record.
const withdrawalsFile = "withdrawn.json"

// withdrawals are what the agent knows, and what the file has of that.
type withdrawals struct{ known, stored plan.Withdrawals }

func (a *agent) loadWithdrawals() error {
	file := a.path(withdrawalsFile)
	data, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("cannot read the withdrawn versions: %w", err)
	}
	var stored plan.Withdrawals
	if json.Unmarshal(data, &stored) != nil {
		a.note("warning", file+" was damaged and is kept with the suffix .damaged")
		return os.Rename(file, file+".damaged")
	}
	a.withdrawals = withdrawals{known: stored, stored: stored}
	return nil
}

// ownView returns the part of a verified manifest that is for this node's platform, with every
// withdrawal that the node has ever seen. EVERY manifest passes through it.
func (a *agent) ownView(whole manifest.Manifest) manifest.Manifest {
	a.platform = a.choosePlatform(whole)
	m := whole.For(a.platform)
	a.withdrawals.known = a.withdrawals.known.Learn(m)
	if err := a.storeWithdrawals(); err != nil {
		// The withdrawal has to take effect all the same. The next check tries again.
		a.Log.WithError(err).Warn("cannot store the withdrawn versions")
	}
	return a.withdrawals.known.Apply(m)
}

func (a *agent) storeWithdrawals() error {
	w := &a.withdrawals
	if slices.Equal(w.known, w.stored) {
		return nil
	}
	if err := jsonfile.Write(a.path(withdrawalsFile), w.known, 0o600); err != nil {
		return err
	}
	w.stored = w.known
	return nil
}
