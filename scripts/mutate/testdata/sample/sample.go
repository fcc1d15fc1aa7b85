// Package sample has every kind of mutant.
package sample

import (
	"errors"
	"fmt"
	"os"
)

type mode int

const (
	keep mode = iota
	erase
)

const enabled = true

type plan struct {
	mode  mode
	force bool
	Sizes [erase]int
}

func check(age int) error {
	if age < -limit() && enabled {
		return errors.New("from the future")
	}
	return nil
}

func limit() int { return 5 }

func decide(age int, file string) (plan, error) {
	if err := check(age); err != nil {
		return plan{}, fmt.Errorf("cannot decide: %w", err)
	}
	remove(file)
	return plan{mode: erase, force: true}, nil
}

func remove(file string) {
	if file == "" {
		panic("no file")
	}
	_ = os.Remove(file)
}
