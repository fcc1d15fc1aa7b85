package servicelog

import (
	"bufio"
	"errors"
	"io"
	"slices"
	"strconv"
	"strings"
)

const (
	// headBytes are kept of a log's beginning, where a program prints the password that it has generated.
	headBytes = 64 << 10
	// tailBytes are kept of its end, which says why the program has failed.
	tailBytes = 160 << 10
	// shortestLine has only a time, a space and a newline.
	shortestLine = len("2006-01-02T15:04:05.000000000Z \n")

	gap = "[corebox has left out lines here]"
)

// An Opener calls Open for the log of one container that has stopped.
type Opener func(tail string) (io.ReadCloser, error)

// Excerpt returns the redacted lines of a short log, and the beginning and the end of a long log. It does not read
// what lies between, because the service may be down meanwhile. With an error it returns the lines that it has.
func Excerpt(open Opener, redactor *strings.Replacer) (lines []string, err error) {
	size := 0
	isShort := func() bool { return size <= headBytes+tailBytes }
	err = scan(open, "all", redactor, func(line string) bool {
		lines = append(lines, line)
		size += len(line)
		return isShort()
	})
	if err != nil || isShort() {
		return lines, err
	}

	// The log is longer than both parts together, so they have no line in common.
	for size > headBytes {
		size -= len(lines[len(lines)-1])
		lines = lines[:len(lines)-1]
	}
	tail, err := lastLines(open, redactor)
	if err != nil || len(tail) == 0 {
		return lines, err
	}
	stamp, _, _ := strings.Cut(tail[0], " ")
	return slices.Concat(lines, []string{stamp + " " + gap + "\n"}, tail), nil
}

func lastLines(open Opener, redactor *strings.Replacer) (lines []string, err error) {
	size := 0
	err = scan(open, strconv.Itoa(tailBytes/shortestLine), redactor, func(line string) bool {
		lines = append(lines, line)
		size += len(line)
		for size > tailBytes {
			size -= len(lines[0])
			lines = lines[1:]
		}
		return true
	})
	return lines, err
}

// scan passes on each line with its newline, until the log ends or add returns false.
func scan(open Opener, tail string, redactor *strings.Replacer, add func(line string) bool) error {
	log, err := open(tail)
	if err != nil {
		return err
	}
	defer func() { _ = log.Close() }() // it was only read
	for lines := bufio.NewReader(log); ; {
		line, err := ReadLine(lines)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		stamp, message, _ := strings.Cut(string(line), " ")
		if !add(stamp + " " + Truncate(redactor.Replace(message)) + "\n") {
			return nil
		}
	}
}
