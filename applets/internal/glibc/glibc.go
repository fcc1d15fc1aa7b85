// Package glibc finds the C library that the programs of users and of systemd run with.
package glibc

import (
	"bytes"
	"errors"
	"os"
	"runtime"
)

// Loader returns the path of the dynamic linker.
func Loader() string {
	if runtime.GOARCH == "arm64" {
		return "/lib/ld-linux-aarch64.so.1"
	}
	return "/lib64/ld-linux-x86-64.so.2"
}

// Version returns one such as 2.41, from the text that the dynamic linker prints for --version.
func Version() (string, error) {
	program, err := os.ReadFile(Loader())
	if err != nil {
		return "", err
	}
	_, rest, _ := bytes.Cut(program, []byte(" release version "))
	version, _, found := bytes.Cut(rest, []byte(".\n"))
	if !found {
		return "", errors.New(Loader() + " names no version")
	}
	return string(version), nil
}
