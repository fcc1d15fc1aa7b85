package sshconfig

import (
	"errors"
	"fmt"
	"math"
	"net"
	"net/netip"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/login/authorized"
	"github.com/corebox-os/corebox/pkg/login/sshconfig/sftpoptions"
)

// A checker validates the arguments of a directive, of which there is at least one.
type checker func(args []string) error

// The letters that may follow a percent sign: sshd_config(5), TOKENS.
const (
	userTokens        = "hUu"
	keyTokens         = userTokens + "Cfkt"
	certificateTokens = keyTokens + "FiKsT"
)

var logLevels = []string{"quiet", "fatal", "error", "info", "verbose", "debug", "debug1", "debug2", "debug3"}

func anything(string) error { return nil }

func single(check func(string) error) checker {
	return func(args []string) error {
		if len(args) > 1 {
			return errors.New("expected one value")
		}
		return check(args[0])
	}
}

func each(check func(string) error) checker {
	return func(args []string) error {
		for _, arg := range args {
			if arg == "" {
				return errors.New("a value is empty")
			}
			if err := check(arg); err != nil {
				return err
			}
		}
		return nil
	}
}

func word(values ...string) func(string) error {
	return func(arg string) error {
		if !containsFold(values, arg) {
			return fmt.Errorf("%q is not one of %s", arg, strings.Join(values, ", "))
		}
		return nil
	}
}

// exactly is word for the few values whose case matters.
func exactly(values ...string) func(string) error {
	return func(arg string) error {
		if !slices.Contains(values, arg) {
			return fmt.Errorf("%q is not one of %s", arg, strings.Join(values, ", "))
		}
		return nil
	}
}

func oneOf(values ...string) checker { return single(word(values...)) }

func orNone(check checker) checker {
	return func(args []string) error {
		if len(args) == 1 && args[0] == "none" {
			return nil
		}
		return check(args)
	}
}

func containsFold(list []string, value string) bool {
	return slices.ContainsFunc(list, func(item string) bool { return strings.EqualFold(item, value) })
}

func targets(hostOptional bool) checker {
	return func(args []string) error {
		if oneOf("any", "none")(args) == nil {
			return nil
		}
		return each(func(arg string) error { return authorized.CheckTarget(arg, hostOptional) })(args)
	}
}

// tokens accepts text in which only these letters follow a percent sign.
func tokens(letters string) func(string) error {
	return func(text string) error {
		for _, after := range strings.Split(strings.ReplaceAll(text, "%%", ""), "%")[1:] {
			if after == "" || !strings.Contains(letters, after[:1]) {
				return fmt.Errorf("%q has an unknown token; a percent sign is written %%%%", text)
			}
		}
		return nil
	}
}

func command(letters string) checker {
	return single(func(line string) error {
		if !path.IsAbs(line) {
			return errors.New("the command must begin with an absolute path")
		}
		return tokens(letters)(line)
	})
}

func checkAccount(pattern string) error {
	name, hosts, ok := strings.Cut(pattern, "@")
	if name == "" || strings.ContainsAny(name, ",\u00a0") {
		return fmt.Errorf("%q is not a name; separate names with spaces", name)
	}
	if !ok {
		return nil
	}
	return authorized.CheckPatterns(strings.Split(hosts, ","))
}

func checkRange(text string, least, most int) error {
	if n, err := strconv.Atoi(text); err != nil || n < least || n > most {
		return fmt.Errorf("%q is not a number from %d to %d", text, least, most)
	}
	return nil
}

func checkPort(text string) error  { return checkRange(text, 1, math.MaxUint16) }
func checkCount(text string) error { return checkRange(text, 0, math.MaxInt32) }

func checkListenAddress(text string) error {
	_, _, err := splitAddress(text)
	return err
}

// splitAddress reads a ListenAddress, whose port may be missing.
func splitAddress(text string) (host, port string, err error) {
	if host, port, err = net.SplitHostPort(text); err == nil {
		return host, port, checkPort(port)
	}
	host = strings.Trim(text, "[]")
	if _, err := netip.ParseAddr(host); err != nil && (host == "" || strings.ContainsAny(host, ":/")) {
		return "", "", fmt.Errorf("%q is not HOST, HOST:PORT or [HOST]:PORT", text)
	}
	return host, "", nil
}

func checkTime(text string) error {
	_, err := parseTime(text)
	return err
}

// parseTime reads a time such as 90 or 1h30m: sshd_config(5), TIME FORMATS.
func parseTime(text string) (time.Duration, error) {
	malformed := fmt.Errorf("%q is not a time such as 90, 10m or 1h30m", text)
	if text == "" {
		return 0, malformed
	}
	var seconds int64
	for rest := strings.ToLower(text); rest != ""; {
		after := strings.TrimLeft(rest, "0123456789")
		n, err := strconv.ParseInt(rest[:len(rest)-len(after)], 10, 32)
		unit := 0
		if after != "" {
			unit, after = strings.IndexByte("smhdw", after[0]), after[1:]
		}
		if err != nil || unit < 0 {
			return 0, malformed
		}
		seconds += n * [...]int64{1, 60, 3600, 24 * 3600, 7 * 24 * 3600}[unit]
		if seconds > math.MaxInt32 {
			return 0, malformed
		}
		rest = after
	}
	return time.Duration(seconds) * time.Second, nil
}

func checkStartups(text string) error {
	parts := strings.Split(text, ":")
	if len(parts) == 1 {
		return checkRange(text, 1, math.MaxInt32)
	}
	if len(parts) != 3 {
		return fmt.Errorf("%q is not NUMBER or START:RATE:FULL", text)
	}
	start, _ := strconv.Atoi(parts[0]) // checked below
	return errors.Join(
		checkRange(parts[0], 1, math.MaxInt32),
		checkRange(parts[1], 1, 100),
		checkRange(parts[2], start, math.MaxInt32),
	)
}

func checkBlockSize(text string) error {
	v4, v6, hasBoth := strings.Cut(text, ":")
	if !hasBoth {
		return checkRange(v4, 0, 32)
	}
	return errors.Join(checkRange(v4, 0, 32), checkRange(v6, 0, 128))
}

func checkPenalties(args []string) error {
	for _, text := range args {
		isSwitch := len(args) == 1 && (text == "yes" || text == "no")
		if !isSwitch && !strings.Contains(text, ":") {
			return fmt.Errorf("%q is not NAME:VALUE, or a yes or no that stands alone", text)
		}
	}
	return nil
}

func checkAddendum(text string) error {
	const most = 200 // the whole version line may have 255 bytes
	if len(text) > most || strings.ContainsFunc(text, func(r rune) bool { return r < ' ' || r > '~' }) {
		return fmt.Errorf("expected at most %d printable ASCII characters", most)
	}
	return nil
}

func checkGSSAPIAlgorithms(list string) error {
	for name := range strings.SplitSeq(list, ",") {
		if !strings.HasPrefix(name, "gss-") {
			return fmt.Errorf("unknown algorithm %q", name)
		}
	}
	return nil
}

func checkFacility(text string) error {
	_, err := sftpoptions.Facility(text)
	return err
}

func checkMask(text string) error {
	if mask, err := strconv.ParseUint(text, 8, 32); err != nil || mask > 0o777 {
		return fmt.Errorf("%q is not an octal mask", text)
	}
	return nil
}

func checkRekeyLimit(args []string) error {
	if len(args) > 2 {
		return errors.New("expected a size and a time")
	}
	if _, err := parseRekeySize(args[0]); err != nil {
		return err
	}
	if len(args) == 1 || args[1] == "none" {
		return nil
	}
	return checkTime(args[1])
}

// parseRekeySize returns 0 for the default.
func parseRekeySize(text string) (uint64, error) {
	if text == "default" {
		return 0, nil
	}
	digits, unit := text, 1.0
	if i := strings.Index("BKMGT", strings.ToUpper(text[len(text)-1:])); i >= 0 {
		digits, unit = text[:len(text)-1], math.Pow(1024, float64(i))
	}
	n, err := strconv.ParseFloat(digits, 64)
	size := n * unit
	isNumber := err == nil && strings.Trim(digits, "0123456789.") == ""
	isTiny := size != 0 && size < 16
	if !isNumber || isTiny || size >= math.MaxInt64 {
		return 0, fmt.Errorf("%q is not a size such as 512M", text)
	}
	return uint64(size), nil
}

func checkMethods(lists []string) error {
	if len(lists) == 1 && lists[0] == "any" {
		return nil
	}
	known := []string{"publickey", "password", "keyboard-interactive", "hostbased", "gssapi-with-mic", "gssapi-keyex", "none"}
	for method := range strings.SplitSeq(strings.Join(lists, ","), ",") {
		if name, _, _ := strings.Cut(method, ":"); !slices.Contains(known, name) {
			return fmt.Errorf("%q is not one of %s", method, strings.Join(known, ", "))
		}
	}
	return nil
}

// keysNeeded returns how many keys satisfy AuthenticationMethods, or 0 if keys alone cannot.
func keysNeeded(lists []string) int {
	least := 0
	for _, list := range lists {
		methods := strings.Split(list, ",")
		needsMore := slices.ContainsFunc(methods, func(method string) bool { return method != "publickey" && method != "any" })
		if !needsMore && (least == 0 || len(methods) < least) {
			least = len(methods)
		}
	}
	return least
}

func checkForcedCommand(args []string) error {
	options, isSFTP := InternalSFTP(args[0])
	if !isSFTP {
		return nil
	}
	_, err := sftpoptions.Parse(options)
	return err
}

func checkSubsystem(args []string) error {
	if len(args) < 2 {
		return errors.New("expected a name and a command")
	}
	if !isSFTPServer(args[1]) {
		return nil
	}
	_, err := sftpoptions.Parse(args[2:])
	return err
}

func checkVariableName(text string) error {
	if strings.Contains(text, "=") {
		return fmt.Errorf("%q is not the name of a variable", text)
	}
	return nil
}

func checkAssignment(text string) error {
	if strings.Index(text, "=") < 1 {
		return fmt.Errorf("%q is not NAME=VALUE", text)
	}
	return nil
}

func checkChannelTimeout(text string) error {
	kind, timeout, _ := strings.Cut(text, "=")
	if kind == "" || checkTime(timeout) != nil {
		return fmt.Errorf("%q is not TYPE=TIME", text)
	}
	return nil
}

func checkQoS(args []string) error {
	if len(args) > 2 {
		return errors.New("expected one or two values")
	}
	return each(func(arg string) error {
		if _, ok := parseQoS(arg); !ok {
			return fmt.Errorf("%q is not a DSCP name or a number from 0 to 255", arg)
		}
		return nil
	})(args)
}

// parseQoS returns the type-of-service byte of IPQoS: RFC 2474, 2597, 3246 and 8622.
func parseQoS(text string) (tos int, ok bool) {
	name := strings.ToLower(text)
	named := map[string]int{"none": 0, "ef": 0xb8, "le": 0x04, "lowdelay": 0x10, "throughput": 0x08, "reliability": 0x04}
	for class := range 8 {
		named[fmt.Sprint("cs", class)] = class << 5
	}
	for class := 1; class <= 4; class++ {
		for drop := 1; drop <= 3; drop++ {
			named[fmt.Sprintf("af%d%d", class, drop)] = class<<5 | drop<<3
		}
	}
	if tos, ok := named[name]; ok {
		return tos, true
	}
	n, err := strconv.ParseUint(name, 0, 8)
	return int(n), err == nil
}
