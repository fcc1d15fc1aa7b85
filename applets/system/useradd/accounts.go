package useradd

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/corebox-os/corebox/pkg/base/account"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/node/plan"
	"github.com/corebox-os/corebox/pkg/node/provision"
)

// The exit codes of usermod(8) and its relatives.
const (
	exitInvalid   = 3
	exitIDInUse   = 4
	exitUnknown   = 6
	exitBusy      = 8 // a user has processes, or a group is somebody's primary one
	exitNameInUse = 9
	exitHome      = 12
)

// The fields of passwd(5), group(5) and shadow(5).
const (
	fieldName, fieldID                            = 0, 2
	fieldGID, fieldComment, fieldHome, fieldShell = 3, 4, 5, 6
	fieldMembers                                  = 3

	fieldHash, fieldChanged, fieldMin, fieldMax = 1, 2, 3, 4
	fieldWarn, fieldInactive, fieldExpires      = 5, 6, 7

	passwdFields, shadowFields = 7, 9
)

// A refusal is an error with one of the exit codes.
type refusal struct {
	code int
	text string
}

func (r refusal) Error() string { return r.text }

func refuse(code int, format string, args ...any) error {
	return refusal{code, fmt.Sprintf(format, args...)}
}

// A tool is what the applets that change an account have in common.
type tool struct {
	*cli.Options
	root string
	name string // the operand
}

func newTool(c *cli.Call, example string) *tool {
	return &tool{Options: c.Options("NAME", example), root: "/"}
}

// text declares an option whose value may be empty. The target stays nil without it.
func (t *tool) text(target **string, short rune, long, arg, help string) {
	t.Func(func(value string) error { *target = &value; return nil }, short, long, arg, help)
}

func (t *tool) parse() error {
	t.Value(&t.root, 'R', "root", "DIR", "change the files below DIR")
	operands, err := t.Parse()
	if err != nil {
		return err
	}
	if len(operands) != 1 {
		return cli.Usagef("expected one name")
	}
	t.name = operands[0]
	return nil
}

// fail gives an error its exit code.
func (t *tool) fail(verb string, err error) error {
	if err == nil {
		return nil
	}
	code := cli.ExitFailure
	if r, ok := errors.AsType[refusal](err); ok {
		code = r.code
	}
	return cli.ExitWith(code, cli.Cannot(verb, t.name, err))
}

// accounts are the files during a transaction.
type accounts struct{ *provision.Accounts }

func (t *tool) edit(renamed map[string]string, change func(accounts) error) error {
	return provision.EditAccounts(t.root, renamed, func(a *provision.Accounts) error { return change(accounts{a}) })
}

func (a accounts) user(name string) ([]string, error) {
	entry := a.Passwd.Find(name)
	if len(entry) < passwdFields {
		return nil, refuse(exitUnknown, "there is no user %s", name)
	}
	return entry, nil
}

// group finds one by its name or its ID.
func (a accounts) group(name string) ([]string, error) {
	entry := a.Group.Find(name)
	if id, err := strconv.Atoi(name); err == nil {
		entry = a.Group.FindID(id)
	}
	if entry == nil {
		return nil, refuse(exitUnknown, "there is no group %s", name)
	}
	return entry, nil
}

// secret returns a user's entry in shadow, which it adds if there is no whole one.
func (a accounts) secret(name string) []string {
	if len(a.Shadow.Find(name)) < shadowFields {
		a.Shadow.Delete(name)
		a.Shadow = append(a.Shadow, strings.Split(name+":!:::::::", ":"))
	}
	return a.Shadow.Find(name)
}

// primaryUsers returns the users whose primary group has an ID.
func (a accounts) primaryUsers(gid string) (users [][]string) {
	return lists.Filter(a.Passwd, func(entry []string) bool { return len(entry) >= passwdFields && entry[fieldGID] == gid })
}

// editMembers replaces the members of each group by what change returns for them.
func (a accounts) editMembers(change func(group string, members []string) []string) {
	for _, entry := range a.Group {
		if len(entry) > fieldMembers {
			members := strings.FieldsFunc(entry[fieldMembers], func(r rune) bool { return r == ',' })
			entry[fieldMembers] = strings.Join(change(entry[fieldName], members), ",")
		}
	}
}

func without(members []string, name string) []string {
	return slices.DeleteFunc(members, func(member string) bool { return member == name })
}

// checkOwn refuses a system account of the image. Its services need it as it is, and the next
// boot would put it back.
func checkOwn(file, name string) error {
	defaults, _ := plan.Image{}.Lookup(file) // never fails
	if entry := account.ParseTable(string(defaults.Data)).Find(name); entry != nil && account.IsSystem(number(entry[fieldID])) {
		return fmt.Errorf("%s is a system account of the image", name)
	}
	return nil
}

func number(text string) int {
	n, _ := strconv.Atoi(text)
	return n
}

func checkNewName(table account.Table, name string) error {
	isValid := func(r rune) bool {
		return r < unicode.MaxASCII && (unicode.IsLetter(r) || unicode.IsDigit(r) || strings.ContainsRune("_.-", r))
	}
	const maxName = 32
	isMalformed := name == "" || len(name) > maxName || strings.IndexAny(name, "0123456789.-") == 0
	if isMalformed || strings.ContainsFunc(name, func(r rune) bool { return !isValid(r) }) {
		return refuse(exitInvalid, "expected a name of up to 32 letters, digits, '_', '.' and '-' that begins with a letter")
	}
	if table.Find(name) != nil {
		return refuse(exitNameInUse, "the name %s is in use", name)
	}
	return nil
}

// newID checks an ID that an account is to get, and returns it as the files have it.
func newID(table account.Table, text, owner string, mayShare bool) (string, error) {
	id, err := strconv.ParseUint(text, 10, 32)
	if err != nil || id == math.MaxUint32 {
		return "", refuse(exitInvalid, "%q is not an ID", text)
	}
	if holder := table.FindID(int(id)); holder != nil && holder[fieldName] != owner && !mayShare {
		return "", refuse(exitIDInUse, "%s has ID %d already", holder[fieldName], id)
	}
	return strconv.FormatUint(id, 10), nil
}

// setText sets a field if there is a value.
func setText(field, value *string) error {
	if value == nil {
		return nil
	}
	if strings.Contains(*value, ":") || strings.ContainsFunc(*value, unicode.IsControl) {
		return refuse(exitInvalid, "a value must not contain a colon, a line break or a control character")
	}
	*field = *value
	return nil
}

// setDays sets a field of shadow if there is a value: days, a date, or -1 or nothing for none.
func setDays(field, value *string) error {
	if value == nil {
		return nil
	}
	date, dateErr := time.Parse(time.DateOnly, *value)
	days, daysErr := strconv.ParseUint(*value, 10, 31)
	switch {
	case *value == "" || *value == "-1":
		*field = ""
	case daysErr == nil:
		*field = strconv.FormatUint(days, 10)
	case dateErr == nil && date.Unix() >= 0:
		*field = strconv.Itoa(account.Day(date))
	default:
		return refuse(exitInvalid, "%q is not a number of days or a date such as 2030-12-31", *value)
	}
	return nil
}
