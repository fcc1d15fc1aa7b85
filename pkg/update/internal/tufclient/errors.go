package tufclient

import (
	"errors"
	"fmt"
	"runtime"
	"time"

	"github.com/theupdateframework/go-tuf/v2/metadata"
)

// ErrExpired is in the error about metadata that has expired. That does not pass by itself.
var ErrExpired = errors.New("expired")

// Explain says what go-tuf's rejection of a file means to an operator.
func Explain(name string, err error) error {
	switch {
	case errors.Is(err, &metadata.ErrUnsignedMetadata{}):
		return fmt.Errorf("%s is not signed by enough trusted keys: it was altered, its key was revoked, or the trusted root belongs to another repository", name)
	case errors.Is(err, &metadata.ErrBadVersionNumber{}):
		return fmt.Errorf("%s is older than metadata already seen: the mirror is stale, or old files are being replayed", name)
	case errors.Is(err, &metadata.ErrLengthOrHashMismatch{}):
		return fmt.Errorf("%s does not match its signed hash: it is corrupt, or comes from another state of the repository", name)
	case errors.Is(err, &metadata.ErrExpiredMetadata{}):
		return fmt.Errorf("%s has %w: the publisher must renew it, or the clock is wrong", name, ErrExpired)
	}
	return fmt.Errorf("%s is not valid TUF metadata: %.200q", name, err)
}

// RecoverMalformed, deferred, turns a runtime panic into an error. A repository must not be able to
// crash the updater with null or missing entries that go-tuf does not check.
func RecoverMalformed(err *error) {
	switch cause := recover().(type) {
	case nil:
	case runtime.Error:
		*err = fmt.Errorf("the TUF metadata is malformed: %w", cause)
	default:
		panic(cause)
	}
}

func checkTime(role string, now, signed, expires time.Time) error {
	format := func(t time.Time) string { return t.UTC().Format("2006-01-02 15:04 MST") }
	switch {
	case now.Add(clockSkew).Before(signed):
		return fmt.Errorf("the clock says %s, but the %s metadata was signed on %s: set the clock", format(now), role, format(signed))
	case now.After(expires):
		return fmt.Errorf("the %s metadata %w on %s and the clock says %s: the publisher must renew it with 'updatectl release refresh', or the clock is wrong", role, ErrExpired, format(expires), format(now))
	}
	return nil
}
