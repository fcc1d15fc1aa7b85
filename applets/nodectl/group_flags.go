package nodectl

import (
	"errors"
	"slices"
	"strings"

	ucli "github.com/urfave/cli/v2"
)

// onePath is the value of an option that takes one path. urfave/cli sets it again for each alias.
type onePath string

func (p *onePath) String() string { return string(*p) }

func (p *onePath) Set(path string) error {
	if *p != "" && string(*p) != path {
		return errors.New("give this option only once")
	}
	*p = onePath(path)
	return nil
}

// allTerms joins repeated selectors, so that all must hold.
type allTerms string

func (t *allTerms) String() string { return string(*t) }

func (t *allTerms) Set(selector string) error {
	if *t == "" {
		*t = allTerms(strings.TrimSpace(selector))
	} else if string(*t) != selector && strings.TrimSpace(selector) != "" { // equal when set for an alias
		*t += allTerms("," + selector)
	}
	return nil
}

// allValues is the value of an option that may be repeated, and whose values may have commas.
type allValues []string

func (v *allValues) String() string { return strings.Join(*v, ",") }

func (v *allValues) Set(value string) error {
	if !slices.Contains(*v, value) && value != v.String() { // equal when set for an alias
		*v = append(*v, value)
	}
	return nil
}

func valuesOf(ctx *ucli.Context, option string) []string {
	if values, defined := ctx.Generic(option).(*allValues); defined {
		return *values
	}
	return nil
}
