// Package versionsort orders names for sort -V and ls -v, as GNU's version sort does: numbers by their value, letters
// before other characters, a tilde before everything, even the end. Names that begin with a dot come first. A suffix
// such as .tar.gz counts only between names that are the same without it.
package versionsort

import (
	"bytes"
	"encoding/binary"
	"math"
)

// StemKey returns bytes that order a name without its suffix.
func StemKey(name []byte) []byte {
	switch string(name) {
	case "", ".", "..":
		return []byte{byte(len(name))}
	}
	const hidden, visible = 3, 4
	key := append(make([]byte, 0, len(name)+len(name)/2+4), visible)
	if name[0] == '.' {
		key[0] = hidden
	}
	return appendVersionKey(key, withoutSuffix(name))
}

// CompareTied orders names whose StemKeys are equal.
func CompareTied(a, b []byte) int {
	if bytes.Equal(a, b) {
		return 0
	}
	var x, y [128]byte
	return bytes.Compare(appendVersionKey(x[:0], a), appendVersionKey(y[:0], b))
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

// appendVersionKey encodes a run of characters, a number, a run of characters, and so on, so that bytes compare as those do.
// A number begins with its length.
func appendVersionKey(key, name []byte) []byte {
	const endOfRun = 1
	for {
		for len(name) > 0 && class(name[0]) != digit {
			key, name = append(key, weight(name[0])), name[1:]
		}
		length := 0
		for length < len(name) && class(name[length]) == digit {
			length++
		}
		number := name[:length]
		name = name[length:]
		for len(number) > 0 && number[0] == '0' {
			number = number[1:]
		}
		key = append(key, endOfRun, byte(min(len(number), math.MaxUint8)))
		if len(number) >= math.MaxUint8 {
			key = binary.BigEndian.AppendUint64(key, uint64(len(number)))
		}
		key = append(key, number...)
		if len(name) == 0 {
			return append(key, endOfRun)
		}
	}
}

// weight numbers the bytes that are no digits: the tilde, a gap for the end of a run, the letters, and then all others.
func weight(b byte) byte {
	const letters, firstOther = 26, 2 + 2*26
	switch {
	case b == '~':
		return 0
	case b < '0':
		return firstOther + b
	case b < 'A':
		return firstOther + b - 10
	case b <= 'Z':
		return 2 + b - 'A'
	case b < 'a':
		return firstOther + b - 10 - letters
	case b <= 'z':
		return 2 + letters + b - 'a'
	}
	return b - 10 - 2*letters + firstOther
}
