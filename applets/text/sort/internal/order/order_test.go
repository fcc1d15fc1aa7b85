package order

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// Each list is in order already; every pair of it is compared both ways.
func TestCompare(t *testing.T) {
	for _, test := range []struct {
		rules Rules
		list  string
	}{
		{Rules{}, "A B a aa b"},
		{Rules{Fold: true}, "a B c"},
		{Rules{Reverse: true}, "b a"},
		{Rules{Kind: Number}, "-10 -1.5 -1 x .5 0.51 9 10 0011 123456789012345678901 123456789012345678902"},
		{Rules{Kind: Float}, "x -1e3 1 1.5e1 1e2 inf"},
		{Rules{Kind: Size}, "-1M -2K 0 900 1K 1.5k 1M 1G"},
		{Rules{Kind: Month}, "x jan FEB December"},
		{Rules{Kind: Version}, "v9 v" + strings.Repeat("9", 255) + " v" + strings.Repeat("1", 256) + " vZ va vz v\x00 v/ v: v@ v[ v` v{ v\x7f v\xff"},
		{Rules{Kind: Version}, ". .. .a 1.0~rc1 1.0 1.0a 1.0.1 1.9 1.10 a~ a a9 a10 a10.tar.gz a11"},
	} {
		list := strings.Fields(test.list)
		o := Order{Rules: test.rules, Separator: -1}
		for i, a := range list {
			for j, b := range list {
				if got := o.Compare([]byte(a), []byte(b)); (got < 0) != (i < j) || (got > 0) != (i > j) {
					t.Errorf("%+v: Compare(%s, %s) = %d", test.rules, a, b, got)
				}
			}
		}
	}
}

func TestPart(t *testing.T) {
	line := []byte("  one two:three four")
	for _, test := range []struct {
		separator int
		key       Key
		want      string
	}{
		{-1, Key{Field: 1, Char: 1, EndField: 1}, "  one"},
		{-1, Key{Field: 2, Char: 1, EndField: 2}, " two:three"},
		{-1, Key{Field: 2, Char: 2, EndField: 2, EndChar: 4}, "two"},
		{-1, Key{Field: 2, Char: 2, EndField: 2, EndChar: 3, Rules: Rules{SkipStart: true, SkipEnd: true}}, "wo"},
		{':', Key{Field: 2, Char: 1}, "three four"},
		{':', Key{Field: 1, Char: 3, EndField: 1}, "one two"},
		{':', Key{Field: 5, Char: 9, EndField: 1}, ""},
	} {
		o := Order{Separator: test.separator}
		if got := o.part(&test.key, test.key.Rules, line); string(got) != test.want {
			t.Errorf("%+v: %q, want %q", test.key, got, test.want)
		}
	}
}

// FuzzCompareVersions checks that the order is one: the same both ways round, and sorting
// by it gives the same from any start.
func FuzzCompareVersions(f *testing.F) {
	f.Add("a1.b", "a01.b~", ".a")
	f.Add("1.0~rc", "1.0.tar", "")
	f.Fuzz(func(t *testing.T, a, b, c string) {
		o := Order{Rules: Rules{Kind: Version}}
		compare := func(a, b string) int { return o.Compare([]byte(a), []byte(b)) }
		if x, y := compare(a, b), compare(b, a); (x < 0) != (y > 0) || (x == 0) != (y == 0) {
			t.Errorf("%q and %q: %d and %d", a, b, x, y)
		}
		one, two := []string{a, b, c}, []string{c, b, a}
		slices.SortFunc(one, compare)
		slices.SortFunc(two, compare)
		for i := range one {
			if compare(one[i], two[i]) != 0 {
				t.Error(fmt.Sprintf("%q and %q", one, two))
			}
		}
	})
}
