// Package stream lets a tool handle lines and files of any length in bounded memory.
package stream

import (
	"bufio"
	"errors"
	"io"
	"unicode/utf8"
)

// Pieces calls use with each line of r, which includes its end, or with the parts of a long one.
// isLast marks the last part, which may be empty at the end of the input. No part ends within a
// character, and each is valid only during the call.
func Pieces(r io.Reader, end byte, use func(piece []byte, isLast bool) error) error {
	in := bufio.NewReaderSize(r, 64<<10)
	var held []byte // the start of a character
	for isOpen := false; ; {
		piece, readErr := in.ReadSlice(end)
		isFull := errors.Is(readErr, bufio.ErrBufferFull)
		if len(held) > 0 {
			piece, held = append(held, piece...), nil
		}
		for back := 1; isFull && back < utf8.UTFMax; back++ {
			if at := len(piece) - back; utf8.RuneStart(piece[at]) && !utf8.FullRune(piece[at:]) {
				piece, held = piece[:at], append(held, piece[at:]...)
				break
			}
		}
		if len(piece) > 0 || isOpen {
			if err := use(piece, !isFull); err != nil {
				return err
			}
		}
		isOpen = isFull
		if readErr == io.EOF {
			return nil
		}
		if readErr != nil && !isFull {
			return readErr
		}
	}
}
