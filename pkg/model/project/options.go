package project

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/model/labels"
)

// Options are the settings of a rollout that a command line or a config gives. A nil field is not given.
type Options struct {
	Selector    *labels.Selector
	Parallel    *int
	Timeout     *time.Duration
	Settle      *time.Duration
	Canary      *Amount
	Soak        *time.Duration
	Batch       *Amount
	ByLabel     *string
	MaxFailures *Amount
	Hold        *[]string // sorted
}

// OptionNames returns the names that Options.Set takes. They are the same for flags and for keys of x-corebox.
func OptionNames() []string {
	return []string{"selector", "parallel", "timeout", "settle", "canary", "soak", "batch", "by-label", "max-failures", "hold"}
}

// Set reads one option.
func (o *Options) Set(name, text string) (err error) {
	switch name {
	case "selector":
		o.Selector, err = given(labels.ParseSelector(text))
	case "parallel":
		o.Parallel, err = given(strconv.Atoi(text))
	case "timeout":
		o.Timeout, err = given(time.ParseDuration(text))
	case "settle":
		o.Settle, err = given(time.ParseDuration(text))
	case "canary":
		o.Canary, err = given(ParseAmount(text))
	case "soak":
		o.Soak, err = given(time.ParseDuration(text))
	case "batch":
		o.Batch, err = given(ParseAmount(text))
	case "by-label":
		o.ByLabel, err = given(parseLabelKey(text))
	case "max-failures":
		o.MaxFailures, err = given(ParseAmount(text))
	case "hold":
		o.Hold, err = given(parseNodes(text))
	default:
		return errors.New("there is no such option")
	}
	hasBatches := o.Batch != nil && *o.Batch != Amount{}
	if err == nil && hasBatches && o.Parallel != nil {
		return errors.New("give either parallel or batch, because each says how many nodes change at a time")
	}
	return err
}

func given[T any](value T, err error) (*T, error) { return &value, err }

func parseLabelKey(text string) (string, error) {
	if text != "" && (labels.Labels{text: ""}).Check() != nil {
		return "", errors.New("it takes the key of one label, such as zone")
	}
	return text, nil
}

func parseNodes(text string) ([]string, error) {
	names := strings.Fields(strings.ReplaceAll(text, ",", " "))
	for _, name := range names {
		if err := labels.CheckName(name); err != nil {
			return nil, err
		}
	}
	slices.Sort(names)
	return slices.Compact(names), nil
}

// An Amount is a number of nodes, or a percentage of a group's nodes. As text it is 3 or 10%. The zero value is none.
type Amount struct {
	Number    int
	IsPercent bool
}

const maxAmount = 1000

// ParseAmount reads what Amount.String returns.
func ParseAmount(text string) (Amount, error) {
	digits, isPercent := strings.CutSuffix(text, "%")
	most := maxAmount
	if isPercent {
		most = 100
	}
	number, err := strconv.Atoi(digits)
	if err != nil || number < 0 || number > most {
		return Amount{}, fmt.Errorf("it takes a number of nodes from 0 to %d, or a percentage such as 10%%", maxAmount)
	}
	return Amount{Number: number, IsPercent: isPercent && number > 0}, nil
}

func (a Amount) String() string {
	if a.IsPercent {
		return strconv.Itoa(a.Number) + "%"
	}
	return strconv.Itoa(a.Number)
}

// MarshalText implements encoding.TextMarshaler.
func (a Amount) MarshalText() ([]byte, error) { return []byte(a.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (a *Amount) UnmarshalText(text []byte) (err error) {
	*a, err = ParseAmount(string(text))
	return err
}

// RoundedUp returns the number of nodes in a group of some size. A percentage is then at least one node.
func (a Amount) RoundedUp(size int) int {
	if a.IsPercent {
		return max(1, (a.Number*size+99)/100)
	}
	return a.Number
}

// RoundedDown returns the number of nodes in a group of some size.
func (a Amount) RoundedDown(size int) int {
	if a.IsPercent {
		return a.Number * size / 100
	}
	return a.Number
}
