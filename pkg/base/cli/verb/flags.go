package verb

import (
	"cmp"
	"flag"
	"strings"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/pkg/base/span"
)

// withDays returns flags whose durations also take days.
func withDays(flags []ucli.Flag) []ucli.Flag {
	var all []ucli.Flag
	for _, f := range flags {
		if duration, ok := f.(*ucli.DurationFlag); ok {
			duration.DefaultText = cmp.Or(duration.DefaultText, span.Format(duration.Value))
			f = daysFlag{duration}
		}
		all = append(all, f)
	}
	return all
}

type daysFlag struct{ *ucli.DurationFlag }

func (f daysFlag) Apply(set *flag.FlagSet) error {
	if err := f.DurationFlag.Apply(set); err != nil {
		return err
	}
	for _, name := range f.Names() {
		defined := set.Lookup(name)
		defined.Value = daysValue{defined.Value}
	}
	return nil
}

type daysValue struct{ flag.Value }

func (v daysValue) Set(text string) error {
	d, err := span.WithDays(text)
	if err != nil {
		return err
	}
	return v.Value.Set(d.String())
}

// Respell gives the option in a message of package flag the dashes that it has in args.
func Respell(message string, args []string) string {
	for _, lead := range []string{" for flag -", " for -", "not defined: -", "needs an argument: -"} {
		before, after, found := strings.Cut(message, lead)
		if !found {
			continue
		}
		name, _, _ := strings.Cut(after, ":")
		isLong := len(name) > 1
		for _, arg := range args {
			option, _, _ := strings.Cut(arg, "=")
			if option == "-"+name || option == "--"+name {
				isLong = option == "--"+name
				break
			}
		}
		if isLong {
			return before + lead + "-" + after
		}
	}
	return message
}
