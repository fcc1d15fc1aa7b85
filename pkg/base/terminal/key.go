//go:build !client

package terminal

import (
	"unicode/utf8"

	"golang.org/x/sys/unix"
)

// A Key is one press. For a character, Name is Rune; control characters are runes too:
// Ctrl('a') is 1, Enter 13, Escape 27.
type Key struct {
	Name        Name
	Rune        rune
	Alt, Ctrl   bool // Ctrl only with named keys
	Row, Column int  // of a Report, from 1
}

// A Name is a key without a character, or something else that a terminal sends.
type Name uint8

const (
	None Name = iota // no key came in time
	Rune
	Up
	Down
	Left
	Right
	Home
	End
	PageUp
	PageDown
	Insert
	Delete
	Resized    // the terminal has another size
	PasteBegin // what follows until PasteEnd was not typed by hand
	PasteEnd
	Report // where the cursor is
	Closed // the terminal is gone
	Unknown
)

const (
	Enter     = '\r'
	Escape    = '\x1b'
	Backspace = '\x7f'
)

// Ctrl is the rune of a letter pressed together with the control key.
func Ctrl(letter rune) rune { return letter & 0x1f }

// Is reports whether the key is this character, without Alt.
func (k Key) Is(r rune) bool { return k.Name == Rune && k.Rune == r && !k.Alt }

// Key waits for the next key. It takes no byte from the terminal beyond it: what is typed
// ahead belongs to the next program.
func (t *Terminal) Key() Key { return t.KeyWithin(-1) }

// KeyWithin is Key with a limit in milliseconds, after which it returns None.
func (t *Terminal) KeyWithin(milliseconds int) Key {
	if len(t.ahead) > 0 {
		key := t.ahead[0]
		t.ahead = t.ahead[1:]
		return key
	}
	return t.read(milliseconds)
}

// Waiting reports whether a key is there already.
func (t *Terminal) Waiting() bool {
	fds := []unix.PollFd{{Fd: int32(t.in), Events: unix.POLLIN}}
	n, _ := unix.Poll(fds, 0)
	return len(t.ahead) > 0 || n > 0
}

// gap is how long the bytes of one key may be apart, in milliseconds: an escape followed
// by silence is the key Escape. Slow serial lines need some.
const gap = 100

func (t *Terminal) read(milliseconds int) Key {
	b, name := t.readByte(milliseconds, true)
	if name != Rune {
		return Key{Name: name}
	}
	return Decode(b, func() (byte, bool) {
		b, name := t.readByte(gap, false)
		return b, name == Rune
	})
}

func (t *Terminal) readByte(milliseconds int, alsoSize bool) (byte, Name) {
	fds := []unix.PollFd{{Fd: int32(t.in), Events: unix.POLLIN}, {Fd: int32(t.resized[0]), Events: unix.POLLIN}}
	if !alsoSize {
		fds = fds[:1]
	}
	for {
		n, err := unix.Poll(fds, milliseconds)
		switch {
		case err == unix.EINTR:
			continue
		case err != nil:
			return 0, Closed
		case n == 0:
			return 0, None
		}
		if fds[0].Revents == 0 {
			unix.Read(t.resized[0], make([]byte, 64))
			if t.gone.Load() {
				return 0, Closed
			}
			return 0, Resized
		}
		var b [1]byte
		n, err = unix.Read(t.in, b[:])
		if err == unix.EINTR || err == unix.EAGAIN {
			continue
		}
		if err != nil || n == 0 {
			return 0, Closed
		}
		return b[0], Rune
	}
}

// Decode puts a key together from its first byte and those that next returns, which is
// false when no more come.
func Decode(first byte, next func() (byte, bool)) Key {
	if first != Escape {
		return Key{Name: Rune, Rune: character(first, next)}
	}
	b, ok := next()
	switch {
	case !ok:
		return Key{Name: Rune, Rune: Escape}
	case b == '[':
		return sequence(next)
	case b == 'O':
		if b, ok = next(); ok {
			return Key{Name: letterKey(b)}
		}
		return Key{Name: Rune, Rune: 'O', Alt: true}
	}
	return Key{Name: Rune, Rune: character(b, next), Alt: true}
}

// character completes a UTF-8 character.
func character(first byte, next func() (byte, bool)) rune {
	if first == '\n' {
		return Enter // which is what the kernel makes of it
	}
	if first == '\b' {
		return Backspace
	}
	text := []byte{first}
	for !utf8.FullRune(text) {
		b, ok := next()
		if !ok {
			break
		}
		text = append(text, b)
	}
	r, _ := utf8.DecodeRune(text)
	return r
}

// sequence reads a control sequence after its "ESC [": numbers, then a letter or ~.
func sequence(next func() (byte, bool)) Key {
	numbers := [3]int{}
	at := 0
	for range 32 { // longer ones are noise on the line
		b, ok := next()
		switch {
		case !ok:
			return Key{Name: Unknown}
		case b >= '0' && b <= '9':
			numbers[at] = min(numbers[at]*10+int(b-'0'), 9999)
		case b == ';':
			at = min(at+1, len(numbers)-1)
		case b >= '@' && b <= '~':
			return sequenceKey(b, numbers)
		}
	}
	return Key{Name: Unknown}
}

func sequenceKey(last byte, numbers [3]int) Key {
	modifier := max(numbers[1]-1, 0) // bits: Shift, Alt, Ctrl
	key := Key{Name: letterKey(last), Alt: modifier&2 != 0, Ctrl: modifier&4 != 0}
	switch last {
	case 'R':
		return Key{Name: Report, Row: numbers[0], Column: numbers[1]}
	case '~':
		key.Name = Unknown
		if names := [...]Name{1: Home, 2: Insert, 3: Delete, 4: End, 5: PageUp, 6: PageDown, 7: Home, 8: End}; numbers[0] < len(names) && numbers[0] > 0 {
			key.Name = names[numbers[0]]
		}
		switch numbers[0] {
		case 200:
			key.Name = PasteBegin
		case 201:
			key.Name = PasteEnd
		}
	}
	return key
}

func letterKey(b byte) Name {
	switch b {
	case 'A':
		return Up
	case 'B':
		return Down
	case 'C':
		return Right
	case 'D':
		return Left
	case 'H':
		return Home
	case 'F':
		return End
	}
	return Unknown
}
