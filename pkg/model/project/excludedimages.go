package project

import (
	"regexp"
	"slices"
	"strings"
)

// ExcludesImage reports whether the owner leaves an image out of the backups.
func (c ClusterBackup) ExcludesImage(i Image) bool {
	return slices.ContainsFunc(c.ExcludedImages, i.Matches)
}

// Matches takes a name as the Compose file has it or with its registry, and with or without its tag. A * stands for any text.
func (i Image) Matches(pattern string) bool {
	expression := "^" + strings.ReplaceAll(regexp.QuoteMeta(pattern), `\*`, ".*") + "([:@][^/]*)?$"
	whole, err := regexp.Compile(expression)
	return err == nil && (whole.MatchString(i.Name) || whole.MatchString(i.Pinned))
}
