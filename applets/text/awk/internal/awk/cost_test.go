package awk

import (
	"bufio"
	"io"
	"math"
	"math/rand/v2"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func output(t *testing.T, program string) (*Machine, string) {
	var out strings.Builder
	m, err := Parse(program)
	require.NoError(t, err)
	m.In, m.Out = strings.NewReader(""), bufio.NewWriter(&out)
	_, err = m.Run(nil, nil, nil)
	require.NoError(t, err)
	return m, out.String()
}

func TestCallsDoNotAllocate(t *testing.T) {
	allocations := testing.AllocsPerRun(1, func() {
		_, got := output(t, `function f(n, a) { return n < 2 ? n : f(n - 1) + f(n - 2) } BEGIN { print f(f(8)) }`)
		require.Equal(t, "10946\n", got)
	})
	require.Less(t, allocations, 1000.0)
}

func TestSplitMatchAndPrintfDoNotAllocate(t *testing.T) {
	allocations := testing.AllocsPerRun(1, func() {
		_, got := output(t, `BEGIN { for (i = 0; i < 2000; i++) {
			split("a/b:c", p, /[\/:]/); split("1.22", q, "."); printf "%-2s%3d", p[match("xab", /a+/)], q[2] } }`)
		require.Equal(t, strings.Repeat("b  22", 2000), got)
	})
	require.Less(t, allocations, 1000.0)
}

func TestPlainConversionsPrintWhatPackageFmtDoes(t *testing.T) {
	values := []value{{}, text("né\xff"), input("12"), input(" -7.5x"), number(-0.004), number(2.5), number(1 << 63), number(math.NaN()), number(math.Inf(-1))}
	for _, v := range values {
		for _, verb := range []string{"s", "d", "f"} {
			for _, c := range []conversion{{"", 0, -1}, {"", 6, -1}, {"-", 6, -1}, {"", -6, -1}, {"", 1, 0}, {"-", 8, 2}, {"", 8, 2}} {
				require.Equal(t, "é"+c.apply(verb, v, defaultFormat), string(c.append([]byte("é"), verb, v, defaultFormat)), "%v %s of %v", c, verb, v)
			}
		}
	}
}

func TestThePiecesOfSplitAreOrdinaryElements(t *testing.T) {
	const show = `; for (k in a) printf "%s=%s ", k, a[k]; print length(a) }`
	for program, want := range map[string]string{
		`a["x"] = 1; a[2] = "B"; a[4] = "d"`:                     "1=a 2=B 3=c x=1 4=d 5\n",
		`a["01"]; a["+1"]; a["1x"]; a[0]; a[""]`:                 "1=a 2=b 3=c 01= +1= 1x= 0= = 8\n",
		`a["x"]; delete a[2]; delete a[9]; a[2] = "new"`:         "1=a 3=c x= 2=new 4\n",
		`a["x"]; split(a[3], a); printf "%d%d ", 1 in a, 2 in a`: "10 1=c 1\n",
		`delete a; a[2]`: "2= 1\n",
	} {
		_, got := output(t, `BEGIN { split("a b c", a); `+program+show)
		require.Equal(t, want, got, program)
	}
}

func TestAnEmptiedArrayForgetsItsSize(t *testing.T) {
	m, got := output(t, `BEGIN { for (i = 0; i < 1000; i++) a[i]; print split("x y", a), length(a), (0 in a) }`)
	require.Equal(t, "2 2 0\n", got)
	require.Zero(t, m.global("a").array.peak)
}

func TestRemainderIsThatOfPackageMath(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	operand := func() float64 { return math.Ldexp(float64(random.IntN(200)-50), random.IntN(60)-2) }
	for range 20000 {
		x, y := operand(), operand()
		require.Equal(t, math.Float64bits(math.Mod(x, y)), math.Float64bits(remainder(x, y)), "%v %% %v", x, y)
	}
}

func TestALongRecordFromAPipeIsSearchedOnlyAFewTimes(t *testing.T) {
	const size = 16 << 20
	r, w, err := os.Pipe()
	require.NoError(t, err)
	written := make(chan error)
	go func() {
		_, err := w.Write(make([]byte, size))
		_ = w.Close() // the reader would notice
		written <- err
	}()
	in := &flushingReader{Reader: r, out: bufio.NewWriter(io.Discard)}
	buffer, searched := make([]byte, size), 0
	for in.unfinished < size {
		n, err := in.Read(buffer[in.unfinished:])
		require.NoError(t, err)
		in.unfinished += n
		searched += in.unfinished
	}
	require.NoError(t, <-written)
	require.NoError(t, r.Close())
	require.Less(t, searched, 64*size) // it is 128 times with one read for each search, and about 2 on an idle host
}
