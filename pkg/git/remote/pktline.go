package remote

import (
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
)

// This file has the packets of gitprotocol-common(5). go-git has them too, but noded would have to initialise it.

const (
	flush     = "0000"
	delimiter = "0001"
)

var errNotGit = errors.New("the server does not speak Git's protocol")

func packet(line string) string { return fmt.Sprintf("%04x%s\n", len(line)+5, line) }

// readPacket returns an empty payload for a flush.
func readPacket(r io.Reader) ([]byte, error) {
	var header [4]byte
	if _, err := io.ReadFull(r, header[:]); err != nil {
		return nil, fmt.Errorf("the response ends early: %w", err)
	}
	length, err := strconv.ParseUint(string(header[:]), 16, 16)
	if err != nil {
		return nil, errNotGit
	}
	payload := make([]byte, max(length, 4)-4)
	if _, err := io.ReadFull(r, payload); err != nil {
		return nil, fmt.Errorf("the response ends early: %w", err)
	}
	return payload, nil
}

// readLine returns "" for a flush.
func readLine(r io.Reader) (string, error) {
	payload, err := readPacket(r)
	line := strings.TrimSuffix(string(payload), "\n")
	if message, isError := strings.CutPrefix(line, "ERR "); isError {
		return "", serverError(message)
	}
	return line, err
}

func serverError(message string) error {
	return fmt.Errorf("the server says: %s", strings.Join(strings.Fields(message), " "))
}

// readPack takes the channels of side-band-64k, until a flush.
func readPack(r io.Reader) (pack []byte, err error) {
	const data, progress, failure = 1, 2, 3
	for {
		payload, err := readPacket(r)
		if err != nil || len(payload) == 0 {
			return pack, err
		}
		switch channel, rest := payload[0], payload[1:]; channel {
		case data:
			pack = append(pack, rest...)
		case progress:
		case failure:
			return nil, serverError(string(rest))
		default: // such as "shallow ID", "ACK ID" and "NAK"
			if message, isError := strings.CutPrefix(string(payload), "ERR "); isError {
				return nil, serverError(message)
			}
		}
		if len(pack) > MaxDownload {
			return nil, ErrTooLarge
		}
	}
}
