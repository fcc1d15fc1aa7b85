package sort

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/applets/text/sort/internal/order"
	"github.com/corebox-os/corebox/pkg/base/cli"
)

func readOptions(c *cli.Call) (*options, []string, error) {
	opts := &options{end: '\n', order: order.Order{Separator: -1}}
	rules := &opts.order.Rules
	var zero bool
	o := c.Options("[FILE...]", "du -sh * | sort -h\nsort -t: -k3,3n /etc/passwd")
	for _, rule := range []struct {
		letter     rune
		long, help string
	}{
		{'b', "ignore-leading-blanks", "ignore leading blanks in keys"},
		{'d', "dictionary-order", "compare only letters, digits and blanks"},
		{'f', "ignore-case", "ignore case"},
		{'g', "general-numeric-sort", "compare numbers such as 1.5e9"},
		{'h', "human-numeric-sort", "compare sizes such as 4K and 2G"},
		{'i', "ignore-nonprinting", "compare only printable characters"},
		{'M', "month-sort", "compare months: Jan, Feb"},
		{'n', "numeric-sort", "compare numbers"},
		{'r', "reverse", "reverse the order"},
		{'V', "version-sort", "compare versions: 1.9 is before 1.10"},
	} {
		o.Func(func(string) error { return add(rules, byte(rule.letter), true) }, rule.letter, rule.long, "", rule.help)
	}
	o.Func(func(text string) error {
		key, err := parseKey(text)
		opts.order.Keys = append(opts.order.Keys, key)
		return err
	}, 'k', "key", "KEY", "sort key, as FIELD[.CHAR][,FIELD[.CHAR]] with modifiers: 2,2n or 1.3,1.5")
	o.Func(func(text string) error {
		if text == `\0` {
			text = "\x00"
		}
		if len(text) != 1 {
			return fmt.Errorf("expected one character")
		}
		opts.order.Separator = int(text[0])
		return nil
	}, 't', "field-separator", "CHAR", "field separator")
	o.Flag(&opts.unique, 'u', "unique", "print only the first of equal lines")
	o.Flag(&opts.stable, 's', "stable", "stable sort: keep the order of lines with equal keys")
	check := func(how string) error { opts.check, opts.silent = true, how == "quiet" || how == "silent"; return nil }
	o.Func(func(string) error { return check("") }, 'c', "", "", "only check whether the input is sorted")
	o.Func(func(string) error { return check("quiet") }, 'C', "", "", "like -c, without output")
	o.Func(check, 0, "check", "[quiet]", "the same as -c or -C")
	o.Flag(&opts.merge, 'm', "merge", "merge files that are already sorted")
	o.Value(&opts.output, 'o', "output", "FILE", "write to FILE, which may be an input file")
	o.Func(func(text string) error {
		limit, err := parseMemory(text)
		opts.memory = max(opts.memory, limit, minMemory)
		return err
	}, 'S', "buffer-size", "SIZE", "use at most SIZE of memory for lines, such as 100M or 10%; a bare number is KiB")
	o.Func(func(dir string) error {
		opts.tempDirs = append(opts.tempDirs, dir)
		return nil
	}, 'T', "temporary-directory", "DIR", "put temporary files in DIR, instead of $TMPDIR or /var/tmp")
	o.Flag(&zero, 'z', "zero-terminated", "lines end in NUL")
	files, err := o.Parse()
	if err != nil {
		return nil, nil, err
	}
	if zero {
		opts.end = 0
	}
	opts.order.Last = !opts.unique && !opts.stable
	opts.order.Reverse = rules.Reverse
	rules.SkipEnd = rules.SkipStart
	return opts, files, nil
}

// add sets the rule that a letter stands for. A b belongs to the start of a key or to
// its end.
func add(rules *order.Rules, letter byte, start bool) error {
	switch letter {
	case 'b':
		rules.SkipStart, rules.SkipEnd = rules.SkipStart || start, rules.SkipEnd || !start
	case 'd':
		rules.Dictionary = true
	case 'f':
		rules.Fold = true
	case 'g', 'h', 'M', 'n', 'V':
		rules.Kind = map[byte]order.Kind{'g': order.Float, 'h': order.Size, 'M': order.Month, 'n': order.Number, 'V': order.Version}[letter]
	case 'i':
		rules.Printable = true
	case 'r':
		rules.Reverse = true
	default:
		return fmt.Errorf("unknown ordering option %c", letter)
	}
	return nil
}

// parseKey reads FIELD[.CHAR][RULES][,FIELD[.CHAR][RULES]].
func parseKey(text string) (key order.Key, err error) {
	start, end, hasEnd := strings.Cut(text, ",")
	if key.Field, key.Char, err = position(start, &key.Rules, true); err != nil {
		return key, err
	}
	key.Char = cmp.Or(key.Char, 1)
	if hasEnd {
		key.EndField, key.EndChar, err = position(end, &key.Rules, false)
	}
	return key, err
}

func position(text string, rules *order.Rules, start bool) (field, char int, err error) {
	digits := strings.TrimRight(text, "bdfghiMnrV")
	for _, letter := range []byte(text[len(digits):]) {
		if err := add(rules, letter, start); err != nil {
			return 0, 0, err
		}
	}
	first, second, hasChar := strings.Cut(digits, ".")
	if field, err = strconv.Atoi(first); err != nil || field < 1 {
		return 0, 0, fmt.Errorf("expected a key like 2, 2n, 1.3 or 2,3; fields and characters count from 1")
	}
	if hasChar {
		if char, err = strconv.Atoi(second); err != nil || char < 0 || char == 0 && start {
			return 0, 0, fmt.Errorf("expected a key like 2, 2n, 1.3 or 2,3; fields and characters count from 1")
		}
	}
	return field, char, nil
}
