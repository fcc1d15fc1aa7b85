package numfmt

import (
	"fmt"
	"math/big"
	"strings"
)

const (
	suffixes  = "KMGTPEZY"
	maxDigits = 33
	maxWidth  = 9999
)

// A conversion calculates with fractions, because rounding up would magnify any error.
type conversion struct {
	from, to, rounding    string
	fromUnit, toUnit      int64
	precision             int // -1 if the format has none
	padding, zeros        int // widths
	before, suffix, after string
}

func power(base int64, exponent int) *big.Rat {
	return new(big.Rat).SetInt(new(big.Int).Exp(big.NewInt(base), big.NewInt(int64(exponent)), nil))
}

// parse also returns the number of decimals, which is 0 with a suffix.
func parse(text, scale string) (n *big.Rat, decimals int, err error) {
	suffix := strings.TrimLeft(text, "-.0123456789")
	digits := strings.TrimSuffix(text, suffix)
	if len(digits) > maxDigits {
		return nil, 0, fmt.Errorf("cannot convert a number of more than %d digits", maxDigits)
	}
	n, isNumber := new(big.Rat).SetString(digits)
	if !isNumber {
		return nil, 0, fmt.Errorf("invalid number %q", text)
	}
	if suffix == "" {
		_, fraction, _ := strings.Cut(digits, ".")
		return n, len(fraction), nil
	}
	exponent := strings.Index(suffixes, strings.ReplaceAll(suffix[:1], "k", "K")) + 1
	base := map[string]int64{"auto ": 1000, "auto i": 1024, "si ": 1000, "iec ": 1024, "iec-i i": 1024}[scale+" "+suffix[1:]]
	if exponent == 0 || base == 0 {
		return nil, 0, fmt.Errorf("invalid suffix in %q for --from=%s", text, scale)
	}
	return n.Mul(n, power(base, exponent)), 0, nil
}

func (c conversion) convert(text string) (string, error) {
	n, decimals, err := parse(strings.TrimSuffix(text, c.suffix), c.from)
	if err != nil {
		return "", err
	}
	n.Mul(n, big.NewRat(c.fromUnit, c.toUnit))
	letter := ""
	if c.to != "none" {
		decimals, letter = c.scale(n)
	}
	if c.precision >= 0 {
		decimals = c.precision
	}
	c.round(n, decimals)
	number := n.FloatString(decimals)
	digits := strings.TrimPrefix(number, "-")
	number = strings.TrimSuffix(number, digits) + strings.Repeat("0", max(c.zeros-len(number), 0)) + digits
	return fmt.Sprintf("%s%*s%s", c.before, c.padding, number+letter+c.suffix, c.after), nil
}

// scale divides n by the largest unit that fits. A single digit gets one decimal.
func (c conversion) scale(n *big.Rat) (decimals int, letter string) {
	base, letters, exponent := int64(1024), suffixes, 0
	if c.to == "si" {
		base, letters = 1000, "k"+suffixes[1:]
	}
	isBelow := func(limit int64) bool { return new(big.Rat).Abs(n).Cmp(big.NewRat(limit, 1)) < 0 }
	for range 2 { // rounding may reach the next unit
		for ; !isBelow(base) && exponent < len(letters); exponent++ {
			n.Quo(n, big.NewRat(base, 1))
		}
		switch {
		case c.precision >= 0:
			decimals = min(c.precision, 3*exponent)
		case exponent > 0 && isBelow(10):
			decimals = 1
		default:
			decimals = 0
		}
		c.round(n, decimals)
	}
	if exponent == 0 {
		return decimals, ""
	}
	letter = letters[exponent-1 : exponent]
	if c.to == "iec-i" {
		letter += "i"
	}
	return decimals, letter
}

func (c conversion) round(n *big.Rat, decimals int) {
	factor := power(10, decimals)
	n.Mul(n, factor)
	whole, rest := new(big.Int).QuoRem(n.Num(), n.Denom(), new(big.Int))
	sign := rest.Sign()
	fromZero := map[string]bool{"from-zero": true, "up": sign > 0, "down": sign < 0, "nearest": rest.Lsh(rest, 1).CmpAbs(n.Denom()) >= 0}
	if fromZero[c.rounding] {
		whole.Add(whole, big.NewInt(int64(sign)))
	}
	n.Quo(n.SetInt(whole), factor)
}
