// Package download fetches files of a known size by plain HTTP over IPv4, and resumes where a
// transfer broke off. The caller verifies them. It uses system calls only, because init must not
// import package net (docs/adr/0058-live-boot.md).
package download

import (
	"fmt"
	"io"
	"time"

	"github.com/corebox-os/corebox/pkg/disk/live"
)

// A File is to be downloaded.
type File struct {
	Name string
	Size int64
	To   io.WriterAt
	Done int64 // so many bytes from the start have arrived
}

// A Client holds the settings of downloads.
type Client struct {
	DNS []Server
	// Stall is how long a connection, a response or the next 64 KiB may take.
	Stall time.Duration
	// Pause lies between two attempts.
	Pause time.Duration
	// Retrying hears why an attempt has failed.
	Retrying func(error)
}

// A Server is an IPv4 address and a port.
type Server struct {
	Address [4]byte
	Port    int
}

// fruitlessAttempts in a row make Fetch give up.
const fruitlessAttempts = 3

// Fetch completes the files from a directory. It goes on for as long as it makes progress, and may
// be called again after an error.
func (c Client) Fetch(directory live.URL, files []*File) error {
	for _, f := range files {
		for fruitless := 0; f.Done < f.Size; {
			before := f.Done
			err := c.get(directory.Resolve(f.Name), f)
			if err == nil {
				break
			}
			err = fmt.Errorf("cannot download %s from %s: %w", f.Name, directory.Authority(), err)
			fruitless++
			if f.Done > before {
				fruitless = 0
			}
			if fruitless == fruitlessAttempts {
				return err
			}
			c.Retrying(err)
			time.Sleep(c.Pause)
		}
	}
	return nil
}
