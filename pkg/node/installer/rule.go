package installer

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/glob"
	"github.com/corebox-os/corebox/pkg/base/size"
	"github.com/corebox-os/corebox/pkg/disk/layout"
	"github.com/corebox-os/corebox/pkg/node/source"
)

const (
	maxRuleLength = 512
	maxIDLength   = 64
	idCharacters  = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"
)

// A Rule chooses the disk of an unattended installation. The zero value takes the smallest blank one.
type Rule struct {
	MinSize, MaxSize    uint64 // in bytes; zero is no limit
	Model, Serial, Name string // shell patterns that ignore case; "" matches all

	// Erase allows a disk that holds data.
	Erase bool
	// Reinstall identifies this installation. If it is set, one with another ID or none is replaced,
	// provided that it has never booted or Erase is set.
	Reinstall string
}

// ParseRule reads "auto", or terms with commas between them, such as "size>=100G,model=Samsung*,erase".
func ParseRule(text string) (Rule, error) {
	var r Rule
	if len(text) > maxRuleLength {
		return r, fmt.Errorf("cannot use a disk rule of %d bytes: the limit is %d", len(text), maxRuleLength)
	}
	var seen []string
	for term := range strings.SplitSeq(text, ",") {
		key, value, _ := strings.Cut(term, "=")
		err := r.set(term, key, value)
		if slices.Contains(seen, key) {
			err = errors.New("it is given twice")
		}
		if err != nil {
			return Rule{}, fmt.Errorf("cannot use %q in the disk rule: %w", term, err)
		}
		seen = append(seen, key)
	}
	if r.MaxSize != 0 && r.MinSize > r.MaxSize {
		return Rule{}, errors.New("cannot use the disk rule: its smallest size is above its largest")
	}
	return r, nil
}

func (r *Rule) set(term, key, value string) (err error) {
	// A rule is one word of the kernel command line, and passes through GRUB and iPXE.
	if strings.ContainsFunc(term, func(c rune) bool { return c <= ' ' || c > '~' || strings.ContainsRune(`"'\$`, c) }) {
		return errors.New("spaces, quotes, backslashes, dollar signs and non-ASCII characters are not allowed; in a pattern, write ? instead")
	}
	switch {
	case term == "auto":
	case term == "erase":
		r.Erase = true
	case key == "size>":
		r.MinSize, err = parseSize(value)
	case key == "size<":
		r.MaxSize, err = parseSize(value)
		if err == nil && r.MaxSize < layout.MinDisk {
			return fmt.Errorf("no such disk can hold corebox, which needs %d MiB", layout.MinDisk>>20)
		}
	case key == "model" && value != "":
		r.Model = value
	case key == "serial" && value != "":
		r.Serial = value
	case key == "name" && value != "":
		r.Name = value
	case key == "reinstall":
		r.Reinstall = value
		return checkID(value)
	default:
		return errors.New("expected auto, size>=SIZE, size<=SIZE, model=PATTERN, serial=PATTERN, name=PATTERN, erase or reinstall=ID")
	}
	return err
}

func parseSize(text string) (uint64, error) {
	const least = 1 << 30 // less is a forgotten unit
	bytes, err := size.Parse(text)
	if err != nil || bytes < least {
		return 0, errors.New("expected a size of at least 1G, such as 100G or 2TB")
	}
	return bytes, nil
}

func checkID(id string) error {
	if id == "" || len(id) > maxIDLength || strings.Trim(id, idCharacters) != "" {
		return fmt.Errorf("an ID has 1 to %d letters, digits, dots, hyphens and underscores", maxIDLength)
	}
	return nil
}

// String returns the text that ParseRule reads.
func (r Rule) String() string {
	var terms []string
	add := func(given bool, term string) {
		if given {
			terms = append(terms, term)
		}
	}
	add(r.MinSize != 0, fmt.Sprintf("size>=%d", r.MinSize))
	add(r.MaxSize != 0, fmt.Sprintf("size<=%d", r.MaxSize))
	add(r.Model != "", "model="+r.Model)
	add(r.Serial != "", "serial="+r.Serial)
	add(r.Name != "", "name="+r.Name)
	add(r.Erase, "erase")
	add(r.Reinstall != "", "reinstall="+r.Reinstall)
	return cmp.Or(strings.Join(terms, ","), "auto")
}

// IDFile is the path of the file on the ESP that marks an installation as made with r.Reinstall.
func (r Rule) IDFile() string { return source.SeedDir + "/" + r.Reinstall + ".id" }

// matches judges a disk by what it is, not by what it holds.
func (r Rule) matches(d Disk) bool {
	like := func(pattern, value string) bool { return pattern == "" || glob.Match(pattern, value, true) }
	tooLarge := r.MaxSize != 0 && uint64(d.Size) > r.MaxSize
	if tooLarge || uint64(d.Size) < r.MinSize {
		return false
	}
	named := r.Model != "" || r.Serial != "" || r.Name != ""
	if d.Removable && !named {
		return false
	}
	return like(r.Model, d.Model) && like(r.Serial, d.Serial) && like(strings.TrimPrefix(r.Name, "/dev/"), d.Name)
}
