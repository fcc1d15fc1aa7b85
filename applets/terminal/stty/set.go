package stty

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

func takesArgument(name string) bool {
	return slices.Contains([]string{"rows", "cols", "columns", "min", "time", "ispeed", "ospeed", "line"}, name) ||
		slices.ContainsFunc(keys(), func(k key) bool { return k.name == name })
}

func (t terminal) setValue(name, value string) error {
	for _, k := range keys() {
		if k.name == name {
			c, err := parseKey(value)
			t.Cc[k.index] = c
			return err
		}
	}
	n, err := strconv.ParseUint(value, 10, 32)
	if err != nil || name != "ispeed" && name != "ospeed" && n > 255 {
		return fmt.Errorf("cannot set %s to %q: invalid or out of range", name, value)
	}
	switch name {
	case "min":
		t.Cc[unix.VMIN] = uint8(n)
	case "time":
		t.Cc[unix.VTIME] = uint8(n)
	case "line":
		t.Line = uint8(n)
	case "ispeed":
		t.Ispeed = uint32(n)
		t.Cflag = t.Cflag&^(unix.CBAUD<<16) | unix.BOTHER<<16
	case "ospeed":
		t.setSpeed(uint32(n), t.Ispeed)
	}
	return nil
}

// setSpeed takes any number of bits a second, not only those that have a constant.
func (t terminal) setSpeed(out, in uint32) {
	t.Cflag = t.Cflag&^unix.CBAUD | unix.BOTHER
	t.Ospeed, t.Ispeed = out, in
}

// parseKey reads ^C, ^- or undef for none, a character, or its number.
func parseKey(value string) (uint8, error) {
	switch {
	case value == "^-" || value == "undef":
		return 0, nil
	case value == "^?":
		return 127, nil
	case len(value) == 2 && value[0] == '^':
		return value[1] & 0x1f, nil
	case len(value) == 1:
		return value[0], nil
	}
	n, err := strconv.ParseUint(value, 0, 8)
	if err != nil {
		return 0, fmt.Errorf("invalid key %q: write it as ^C, as one character or as a number", value)
	}
	return uint8(n), nil
}

// combinations are names for several settings.
func combinations() map[string]string {
	return map[string]string{
		"cooked": "brkint ignpar istrip icrnl ixon opost isig icanon eof ^D eol ^-", "-raw": "cooked",
		"raw":     "-ignbrk -brkint -ignpar -parmrk -inpck -istrip -inlcr -igncr -icrnl -ixon -ixoff -icanon -opost -isig -iuclc -ixany -imaxbel -xcase min 1 time 0",
		"-cooked": "raw", "cbreak": "-icanon", "-cbreak": "icanon",
		"ek": "erase ^? kill ^U", "crt": "echoe echoctl echoke",
		"dec": "echoe echoctl echoke -ixany intr ^C erase ^? kill ^U",
		"nl":  "-icrnl -onlcr", "-nl": "icrnl -inlcr -igncr onlcr -ocrnl -onlret",
		"evenp": "parenb -parodd cs7", "parity": "evenp", "oddp": "parenb parodd cs7",
		"-evenp": "-parenb cs8", "-parity": "-evenp", "-oddp": "-evenp",
		"litout": "-parenb -istrip -opost cs8", "-litout": "parenb istrip opost cs7",
		"pass8": "-parenb -istrip cs8", "-pass8": "parenb istrip cs7",
		"tabs": "tab0", "-tabs": "tab3", "tandem": "ixoff", "-tandem": "-ixoff",
		"crterase": "echoe", "-crterase": "-echoe", "crtkill": "echoke", "-crtkill": "-echoke",
		"ctlecho": "echoctl", "-ctlecho": "-echoctl", "prterase": "echoprt", "-prterase": "-echoprt", "hup": "hupcl", "-hup": "-hupcl",
	}
}

func (t terminal) setMode(name string) error {
	if name == "sane" {
		t.sane()
		return nil
	}
	if list, ok := combinations()[name]; ok {
		words := strings.Fields(list)
		for i := 0; i < len(words); i++ {
			var err error
			if takesArgument(words[i]) {
				err = t.setValue(words[i], words[i+1])
				i++
			} else {
				err = t.setMode(words[i])
			}
			if err != nil {
				return err
			}
		}
		return nil
	}
	if speed, err := strconv.ParseUint(name, 10, 32); err == nil {
		t.setSpeed(uint32(speed), uint32(speed))
		return nil
	}
	if strings.Count(name, ":") > 4 {
		return t.restore(name)
	}
	plain, isOff := strings.CutPrefix(name, "-")
	for _, m := range slices.Concat(modes()...) {
		if m.name == plain && (!isOff || m.mask == 0) {
			m.set(t.Termios, !isOff)
			return nil
		}
	}
	return fmt.Errorf("unknown setting %s; 'stty -a' lists them", name)
}

// sane makes the terminal what a shell expects.
func (t terminal) sane() {
	for _, m := range slices.Concat(modes()...) {
		if m.state == on || m.state == off {
			m.set(t.Termios, m.state == on)
		}
	}
	for _, k := range keys() {
		t.Cc[k.index] = k.normal
	}
	t.Cc[unix.VMIN], t.Cc[unix.VTIME] = 1, 0
}

// The C library has more room for characters than the kernel; other programs that read
// what -g prints count on it.
const savedKeys = 32

func (t terminal) saved() string {
	text := fmt.Sprintf("%x:%x:%x:%x", t.Iflag, t.Oflag, t.Cflag, t.Lflag)
	for i := range savedKeys {
		c := uint8(0)
		if i < len(t.Cc) {
			c = t.Cc[i]
		}
		text += fmt.Sprintf(":%x", c)
	}
	return text
}

func (t terminal) restore(saved string) error {
	var numbers []uint32
	for text := range strings.SplitSeq(saved, ":") {
		n, err := strconv.ParseUint(text, 16, 32)
		if err != nil {
			return errors.New("cannot restore the settings: they are not in the format of 'stty -g'")
		}
		numbers = append(numbers, uint32(n))
	}
	if len(numbers) != 4+savedKeys {
		return errors.New("cannot restore the settings: they are not in the format of 'stty -g'")
	}
	t.Iflag, t.Oflag, t.Cflag, t.Lflag = numbers[0], numbers[1], numbers[2], numbers[3]
	for i := range t.Cc {
		t.Cc[i] = uint8(numbers[4+i])
	}
	return nil
}
