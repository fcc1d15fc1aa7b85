package boot

import (
	"errors"
	"testing"

	"golang.org/x/sys/unix"
)

func TestWhichBootsEndWithTheSealOpen(t *testing.T) {
	for _, c := range []struct {
		name           string
		signed, rescue bool
		result         error
		ends           bool
	}{
		{name: "signed, closed", signed: true},
		{name: "signed, no TPM", signed: true, result: unix.ENOENT},
		{name: "signed, the TPM fails", signed: true, result: unix.EIO, ends: true},
		{name: "signed, the rescue entry", signed: true, rescue: true, result: unix.EIO},
		{name: "unsigned, the TPM fails", result: unix.EIO},
	} {
		b := boot{line: commandLine{signed: c.signed}, options: Options{Rescue: c.rescue}}
		err := b.judgeLatch(c.result)
		if ends := errors.Is(err, errSealOpen); ends != c.ends || ends != (err != nil) {
			t.Errorf("%s: got %v", c.name, err)
		}
	}
}
