package secureboot

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
)

// A Program is a file that a node needs in order to boot or to fall back.
type Program struct {
	Name string
	Data *io.SectionReader
}

// ErrNoVendor says that Secure Boot would be turned on with nothing but corebox's own keys in db.
var ErrNoVendor = errors.New("db has no vendor's CA, so the firmware would not run the option ROMs of graphics, storage and network cards")

// PlanEnrollment returns updates in the order in which to write them: PK comes last, because it
// ends the setup mode. It refuses a db that would not start one of the programs.
func (f Firmware) PlanEnrollment(updates []Update, programs []Program, needsVendor bool) ([]Update, error) {
	var plan []Update
	next, turnsOn := f, false
	for _, variable := range []Variable{DB, KEK, PK} {
		given := slices.DeleteFunc(slices.Clone(updates), func(u Update) bool { return u.Variable != variable })
		if len(given) > 1 {
			return nil, fmt.Errorf("there is more than one file for %s", variable)
		}
		if len(given) == 0 {
			continue
		}
		plan = append(plan, given[0])
		if variable == DB {
			next.DB = given[0].Database
		}
		turnsOn = variable == PK && f.SetupMode
	}
	for _, program := range programs {
		if err := next.Check(program.Data); err != nil {
			return nil, fmt.Errorf("%s would not boot: %w; update to releases that are signed with these keys first", program.Name, err)
		}
	}
	hasVendor := slices.ContainsFunc(next.DB, func(e entry) bool { return !e.isOwn() })
	if turnsOn && needsVendor && !hasVendor {
		return nil, ErrNoVendor
	}
	return plan, nil
}

// isOwn recognizes the certificate of a db key that Generate or Rotate has made.
func (e entry) isOwn() bool {
	names := Database{e}.Names()
	return len(names) == 1 && strings.HasPrefix(names[0], "corebox db ")
}
