package lab

import (
	"time"

	"github.com/corebox-os/corebox/pkg/update/release"
)

// RenewChannel signs the update repository as if at another time. It expires a day after that.
func (l *Lab) RenewChannel(at time.Time) {
	l.repository.Now = func() time.Time { return at }
	defer func() { l.repository.Now = nil }()
	l.Check(l.repository.Refresh(release.RefreshOptions{Lifetime: 24 * time.Hour}))
}
