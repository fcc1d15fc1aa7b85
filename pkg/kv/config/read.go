package config

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// ErrHelp is returned when the arguments ask for help.
var ErrHelp = flag.ErrHelp

// Read takes the options from the arguments of a command line and from the environment, or
// from the file that one of them names and then from there alone, as etcd does.
func Read(args, environment []string) (*Config, error) {
	r := newReader()
	if err := r.arguments(args); err != nil {
		return nil, err
	}
	if err := r.environment(environment); err != nil {
		return nil, err
	}
	if path := r.File; path != "" {
		others := r.given
		r = newReader()
		r.File = path
		if err := r.file(path); err != nil {
			return nil, err
		}
		for name := range others {
			if name != "config-file" {
				r.warn("--%s has no effect: all options come from %s", name, path)
			}
		}
	}
	return r.Config, r.finish()
}

// A reader fills a Config.
type reader struct {
	*Config
	options []Option
}

func newReader() *reader {
	c := defaults()
	return &reader{c, options(c)}
}

func (r *reader) find(name string) (Option, bool) {
	return lists.Find(r.options, func(o Option) bool { return o.Name == name })
}

func (r *reader) warn(format string, args ...any) {
	r.Warnings = append(r.Warnings, fmt.Sprintf(format, args...))
}

// give sets an option and remembers that it was given.
func (r *reader) give(o Option, text string) error {
	if err := o.Set(text); err != nil {
		return err
	}
	if o.Moot != "" && !r.IsGiven(o.Name) {
		r.warn("--%s has no effect: %s", o.Name, o.Moot)
	}
	r.given[o.Name] = o
	return nil
}

// argument is an option on the command line.
type argument struct {
	Option
	reader *reader
}

func (a argument) Set(text string) error { return a.reader.give(a.Option, text) }

func (r *reader) arguments(args []string) error {
	set := flag.NewFlagSet("", flag.ContinueOnError)
	set.SetOutput(io.Discard)
	for _, o := range oldGates(r.Config) {
		set.Var(argument{o, r}, o.Name, "")
	}
	for _, o := range r.options {
		set.Var(argument{o, r}, o.Name, "")
		set.Var(argument{o, r}, "experimental-"+o.Name, "")
	}
	err := set.Parse(args)
	switch {
	case errors.Is(err, flag.ErrHelp):
		return ErrHelp
	case err != nil:
		return fmt.Errorf("cannot read the options: %w", err)
	case set.NArg() > 0:
		return fmt.Errorf("unexpected argument %q: it is not an option", set.Arg(0))
	}
	return nil
}

// environment reads KVD_NAME and ETCD_NAME for all that were not given as arguments.
func (r *reader) environment(variables []string) error {
	arguments := maps.Clone(r.given)
	for _, prefix := range []string{"ETCD_", "KVD_"} { // the last one wins
		for _, variable := range variables {
			key, value, _ := strings.Cut(variable, "=")
			if !strings.HasPrefix(key, prefix) || value == "" {
				continue
			}
			name := strings.ReplaceAll(strings.ToLower(strings.TrimPrefix(key, prefix)), "_", "-")
			o, ok := r.find(name)
			if !ok {
				r.warn("%s has no effect: there is no option --%s", key, name)
				continue
			}
			if _, isArgument := arguments[name]; isArgument {
				return fmt.Errorf("cannot use both --%s and %s: unset one of them", name, key)
			}
			if err := r.give(o, value); err != nil {
				return fmt.Errorf("invalid value %q in %s: %w", value, key, err)
			}
		}
	}
	return nil
}
