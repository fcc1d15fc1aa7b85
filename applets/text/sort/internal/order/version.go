package order

import (
	"bytes"
	"cmp"
)

// CompareVersions orders names with numbers in them as GNU's version sort does: numbers
// by their value, letters before other characters, a tilde before everything, even the
// end. Names that begin with a dot come first. A suffix such as .tar.gz counts only
// between names that are the same without it.
func CompareVersions(a, b []byte) int {
	if len(a) == 0 || len(b) == 0 {
		return cmp.Compare(len(a), len(b))
	}
	if rank := cmp.Compare(hidden(a), hidden(b)); rank != 0 || hidden(a) < 2 {
		return rank
	}
	return cmp.Or(compareParts(withoutSuffix(a), withoutSuffix(b)), compareParts(a, b))
}

func hidden(name []byte) int {
	switch {
	case string(name) == ".":
		return 0
	case string(name) == "..":
		return 1
	case name[0] == '.':
		return 2
	}
	return 3
}

// withoutSuffix cuts off what looks like .tar.gz: dots, each with a letter or a tilde
// behind it and then letters, digits and tildes.
func withoutSuffix(name []byte) []byte {
	end := len(name)
	for i := end - 1; i > 0; i-- {
		switch {
		case name[i] == '.':
			if i+1 == len(name) || class(name[i+1]) == digit || class(name[i+1]) == other {
				return name[:end]
			}
			end = i
		case class(name[i]) == other:
			return name[:end]
		}
	}
	return name[:end]
}

const (
	tilde = iota
	end
	digit
	letter
	other
)

func class(b byte) int {
	switch {
	case b == '~':
		return tilde
	case b >= '0' && b <= '9':
		return digit
	case b >= 'a' && b <= 'z', b >= 'A' && b <= 'Z':
		return letter
	}
	return other
}

// compareParts compares a run of characters, a number, a run of characters, and so on.
func compareParts(a, b []byte) int {
	for len(a) > 0 || len(b) > 0 {
		for startsWithText(a) || startsWithText(b) {
			classA, charA := first(a)
			classB, charB := first(b)
			if result := cmp.Or(classA-classB, charA-charB); result != 0 {
				return result
			}
			a, b = a[1:], b[1:]
		}
		var x, y []byte
		x, a = digits(a)
		y, b = digits(b)
		x, y = bytes.TrimLeft(x, "0"), bytes.TrimLeft(y, "0")
		if result := cmp.Or(len(x)-len(y), bytes.Compare(x, y)); result != 0 {
			return result
		}
	}
	return 0
}

func startsWithText(text []byte) bool { return len(text) > 0 && class(text[0]) != digit }

// first ranks what text begins with; all digits are alike.
func first(text []byte) (rank, char int) {
	if len(text) == 0 {
		return end, 0
	}
	rank = class(text[0])
	if rank == digit {
		return rank, 0
	}
	return rank, int(text[0])
}
