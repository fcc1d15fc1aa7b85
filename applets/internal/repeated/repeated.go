// Package repeated reads options that may be given several times, and whose values may have
// commas, at which urfave/cli's own slices would split them.
package repeated

import (
	"slices"
	"strings"

	ucli "github.com/urfave/cli/v2"
)

// Values is the Value of such a GenericFlag.
type Values []string

func (v *Values) String() string { return strings.Join(*v, ",") }

// Set adds a value, unless it is there already.
func (v *Values) Set(value string) error {
	if !slices.Contains(*v, value) && value != v.String() { // equal when set for an alias
		*v = append(*v, value)
	}
	return nil
}

// Of returns the values of an option.
func Of(ctx *ucli.Context, option string) []string {
	if values, defined := ctx.Generic(option).(*Values); defined {
		return *values
	}
	return nil
}
