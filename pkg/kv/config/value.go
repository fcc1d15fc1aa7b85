package config

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/span"
)

// Set reads text into the place of the option. It makes Option a flag.Value.
func (o Option) Set(text string) (err error) {
	switch v := o.value.(type) {
	case *string:
		*v = text
	case *[]string:
		*v = nil
		for one := range strings.SplitSeq(text, ",") {
			if one = strings.TrimSpace(one); one != "" && !slices.Contains(*v, one) {
				*v = append(*v, one)
			}
		}
	case *bool:
		if *v, err = strconv.ParseBool(text); err != nil {
			return errors.New("must be true or false")
		}
	case *int64:
		if *v, err = strconv.ParseInt(text, 0, 64); err != nil {
			return errors.New("must be an integer")
		}
	case *uint64:
		if *v, err = strconv.ParseUint(text, 0, 64); err != nil {
			return errors.New("must be a non-negative integer")
		}
	case *uint32:
		n, err := strconv.ParseUint(text, 0, 32)
		if err != nil {
			return errors.New("must be an integer below 4294967296")
		}
		*v = uint32(n)
	case *time.Duration:
		if *v, err = span.WithDays(text); err != nil {
			return errors.New("must be a duration, such as 500ms or 10m")
		}
	case interface{ Set(string) error }:
		return v.Set(text)
	default:
		panic(fmt.Sprintf("option %s has a value of type %T", o.Name, v))
	}
	return nil
}

func (o Option) String() string { return "" }

// IsBoolFlag lets package flag take the option without "=true".
func (o Option) IsBoolFlag() bool {
	switch o.value.(type) {
	case *bool, gate:
		return true
	}
	return false
}

// milliseconds is a time that is given as their number.
type milliseconds time.Duration

func (m *milliseconds) Set(text string) error {
	n, err := strconv.ParseUint(text, 0, 32)
	if err != nil {
		return errors.New("must be a number of milliseconds")
	}
	*m = milliseconds(time.Duration(n) * time.Millisecond)
	return nil
}

// Value returns what the option is set to, as it would be logged.
func (o Option) Value() any {
	switch v := o.value.(type) {
	case *string:
		return *v
	case *[]string:
		return strings.Join(*v, ",")
	case *bool:
		return *v
	case *int64:
		return *v
	case *uint64:
		return *v
	case *uint32:
		return *v
	case *time.Duration:
		return v.String()
	case *milliseconds:
		return time.Duration(*v).Milliseconds()
	}
	return fmt.Sprint(o.value)
}

// fixed is a value that nobody can change. What etcd 3.7 no longer takes is refused as there.
type fixed string

func (f fixed) Set(text string) error {
	if text == "not-yet" {
		return fmt.Errorf("invalid value %q", text)
	}
	return nil
}
