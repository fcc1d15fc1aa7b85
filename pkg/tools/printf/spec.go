package printf

import (
	"strconv"
	"strings"
)

// maxWidth is the largest width or precision that package fmt reads in a format.
const maxWidth = 9_999_999

// ValidSpec reports whether a text is flags, a width and a precision, in this order and each
// optional. For anything else package fmt prints a complaint in place of the value.
func ValidSpec(spec string) bool {
	width, precision, _ := strings.Cut(strings.TrimLeft(spec, "-+ #0"), ".")
	return isSmall(width) && isSmall(precision)
}

func isSmall(digits string) bool {
	n, err := strconv.ParseUint(digits, 10, 32)
	return digits == "" || err == nil && n <= maxWidth
}
