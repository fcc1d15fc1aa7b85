package dd

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/size"
)

// options are in bytes but for count, which is in input blocks unless countBytes.
type options struct {
	input, output           string
	inputBlock, outputBlock int64
	asRead                  bool // bs was given: blocks are written as they are read
	skip, seek, count       int64
	countBytes, fullBlocks  bool
	conversions             []string
	inputFlags, outputFlags int
	status                  string
}

func defaults() *options { return &options{inputBlock: 512, outputBlock: 512, count: math.MaxInt64} }

func (o *options) has(conversion string) bool { return slices.Contains(o.conversions, conversion) }

func (o *options) parse(c *cli.Call) error {
	help := c.Options("[OPERAND=VALUE...]", "dd if=image.raw of=/dev/sdb bs=4M conv=fsync status=progress\ndd if=/dev/zero of=swap bs=1M count=512")
	for _, line := range [][2]string{
		{"if=FILE, of=FILE", "input and output file (default: standard input and output)"},
		{"bs=N", "block size in bytes (512); ibs=, obs=: for input or output only"},
		{"count=N", "copy only N blocks, or bytes with a B: count=100B"},
		{"skip=N, seek=N", "skip N blocks of the input, or of the output"},
		{"conv=notrunc,...", "notrunc, fsync, fdatasync, sync, noerror, sparse, excl, nocreat, lcase, ucase, swab"},
		{"iflag=, oflag=", "direct, dsync, sync, nonblock, append; fullblock, count_bytes, skip_bytes, seek_bytes"},
		{"status=WHAT", "none, noxfer or progress"},
	} {
		help.Explain(line[0], line[1])
	}
	operands, err := help.Parse()
	if err != nil {
		return err
	}
	var skip, seek, count string
	var flags []string
	for _, operand := range operands {
		name, value, found := strings.Cut(operand, "=")
		if !found {
			return cli.Usagef("invalid operand %s: expected NAME=VALUE, such as if=FILE; see 'dd --help'", operand)
		}
		err = nil
		switch name {
		case "if":
			o.input = value
		case "of":
			o.output = value
		case "bs":
			o.inputBlock, err = blockSize(value)
			o.outputBlock, o.asRead = o.inputBlock, true
		case "ibs":
			o.inputBlock, err = blockSize(value)
		case "obs":
			o.outputBlock, err = blockSize(value)
		case "skip", "iseek":
			skip = value
		case "seek", "oseek":
			seek = value
		case "count":
			count = value
		case "conv":
			o.conversions = strings.Split(value, ",")
			err = known(o.conversions, "notrunc", "fsync", "fdatasync", "sync", "noerror", "sparse", "excl", "nocreat", "lcase", "ucase", "swab")
		case "iflag":
			o.inputFlags, err = o.openFlags(value, &flags)
		case "oflag":
			o.outputFlags, err = o.openFlags(value, &flags)
		case "status":
			o.status = value
			err = known([]string{value}, "none", "noxfer", "progress")
		default:
			return cli.Usagef("invalid operand %s: %s= is unknown; see 'dd --help'", operand, name)
		}
		if err != nil {
			return cli.Usagef("invalid operand %s: %w", operand, err)
		}
	}
	o.fullBlocks = slices.Contains(flags, "fullblock")
	if o.skip, _, err = amount(skip, o.inputBlock, slices.Contains(flags, "skip_bytes")); err != nil {
		return cli.Usagef("invalid operand skip=%s: %w", skip, err)
	}
	if o.seek, _, err = amount(seek, o.outputBlock, slices.Contains(flags, "seek_bytes")); err != nil {
		return cli.Usagef("invalid operand seek=%s: %w", seek, err)
	}
	if count != "" {
		if o.count, o.countBytes, err = amount(count, 1, slices.Contains(flags, "count_bytes")); err != nil {
			return cli.Usagef("invalid operand count=%s: %w", count, err)
		}
	}
	return nil
}

func known(words []string, names ...string) error {
	for _, word := range words {
		if !slices.Contains(names, word) {
			return fmt.Errorf("%q is not one of %s", word, strings.Join(names, ", "))
		}
	}
	return nil
}

func (o *options) openFlags(value string, others *[]string) (int, error) {
	bits := map[string]int{
		"direct": unix.O_DIRECT, "dsync": unix.O_DSYNC, "sync": unix.O_SYNC,
		"nonblock": unix.O_NONBLOCK, "noatime": unix.O_NOATIME, "append": unix.O_APPEND,
	}
	flags := 0
	for name := range strings.SplitSeq(value, ",") {
		switch name {
		case "fullblock", "count_bytes", "skip_bytes", "seek_bytes":
			*others = append(*others, name)
		default:
			if bits[name] == 0 {
				return 0, fmt.Errorf("unknown flag %q", name)
			}
			flags |= bits[name]
		}
	}
	return flags, nil
}

func blockSize(text string) (int64, error) {
	n, err := number(text)
	if err == nil && (n == 0 || n > 1<<30) {
		err = fmt.Errorf("the block size must be between 1 byte and 1 GiB")
	}
	return n, err
}

// amount reads a number of blocks; one that ends in B, or is said to be, is of bytes.
func amount(text string, block int64, bytes bool) (n int64, inBytes bool, err error) {
	if text == "" {
		return 0, false, nil
	}
	if digits, found := strings.CutSuffix(text, "B"); found {
		if _, err := strconv.ParseUint(digits, 10, 63); err == nil {
			text, bytes = digits, true
		}
	}
	n, err = number(text)
	if err == nil && !bytes {
		if n > math.MaxInt64/block {
			return 0, false, fmt.Errorf("%s is too large", text)
		}
		n *= block
	}
	return n, bytes, err
}

// number reads "4M", and what only dd knows: "2b" is 1024, "3x512" is 1536.
func number(text string) (int64, error) {
	product := uint64(1)
	for factor := range strings.SplitSeq(text, "x") {
		unit := uint64(1)
		if factor != "" {
			switch factor[len(factor)-1] {
			case 'c':
				factor = factor[:len(factor)-1]
			case 'w':
				factor, unit = factor[:len(factor)-1], 2
			case 'b':
				factor, unit = factor[:len(factor)-1], 512
			}
		}
		n, err := size.Parse(factor)
		if err != nil {
			return 0, err
		}
		if n > math.MaxInt64/unit || n != 0 && product > math.MaxInt64/(n*unit) {
			return 0, fmt.Errorf("%s is too large", text)
		}
		product *= n * unit
	}
	return int64(product), nil
}
