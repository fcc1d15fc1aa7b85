package date

import (
	"encoding/binary"
	"os"
	"strings"
	"time"
)

// Zone returns the time zone that a value of the variable TZ selects: a zone file by name or
// by path, or else a POSIX rule such as JST-9 or CET-1CEST,M3.5.0,M10.5.0/3. Like glibc, it
// takes any other value for UTC.
func Zone(tz string) *time.Location {
	tz = strings.TrimPrefix(tz, ":")
	zone, err := zoneFile(tz)
	if err == nil {
		return zone
	}
	zone, err = time.LoadLocationFromTZData(tz, ruleFile(tz))
	if err != nil {
		return time.UTC
	}
	return zone
}

// UseRule makes a POSIX rule in TZ the local time zone of this process, since package time
// knows only zone files. Call it before any goroutine is started.
func UseRule() {
	tz := os.Getenv("TZ")
	hasOffset := strings.ContainsAny(tz, "0123456789")
	if hasOffset {
		time.Local = Zone(tz)
	}
}

func zoneFile(name string) (*time.Location, error) {
	if !strings.HasPrefix(name, "/") {
		return time.LoadLocation(name)
	}
	data, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	return time.LoadLocationFromTZData(name, data)
}

// ruleFile returns a zone file (RFC 8536) with no transitions and the rule as its footer.
// Its one time type, UTC, applies if the rule is invalid.
func ruleFile(rule string) []byte {
	const designation = "UTC\x00"
	block := append([]byte("TZif2"), make([]byte, 15+4*4)...) // reserved; no indicators, leap seconds or transitions
	block = binary.BigEndian.AppendUint32(block, 1)           // time types
	block = binary.BigEndian.AppendUint32(block, uint32(len(designation)))
	block = append(block, make([]byte, 6)...) // offset 0, standard time, the first designation
	block = append(block, designation...)
	return []byte(string(block) + string(block) + "\n" + rule + "\n")
}

// zonePrefix takes TZ="ZONE" from the start of a date's text.
func zonePrefix(text string) (zone *time.Location, rest string, found bool) {
	quoted, found := strings.CutPrefix(strings.TrimLeft(text, " \t"), `TZ="`)
	name, rest, closed := strings.Cut(quoted, `"`)
	if !found || !closed {
		return nil, text, false
	}
	return Zone(name), rest, true
}

// abbreviated returns the zone of an abbreviation in lower case. The local zone's own
// abbreviations come first, because some are ambiguous: CST is in Chicago and in Shanghai.
func abbreviated(name string, now time.Time) (*time.Location, bool) {
	for _, month := range []time.Month{time.January, time.July} {
		local, offset := time.Date(now.Year(), month, 1, 0, 0, 0, 0, now.Location()).Zone()
		if strings.EqualFold(local, name) {
			return time.FixedZone(local, offset), true
		}
	}
	minutesEast := map[string]int{
		"wet": 0, "west": 60, "bst": 60, "cet": 60, "cest": 120, "met": 60, "mest": 120, "mez": 60, "mesz": 120,
		"eet": 120, "eest": 180, "msk": 180, "wat": 60, "cat": 120, "sast": 120, "eat": 180,
		"ist": 330, "sgt": 480, "kst": 540, "jst": 540, "nzst": 720, "nzdt": 780,
		"art": -180, "brt": -180, "nst": -210, "ndt": -150, "ast": -240, "adt": -180,
		"est": -300, "edt": -240, "cst": -360, "cdt": -300, "mst": -420, "mdt": -360,
		"pst": -480, "pdt": -420, "akst": -540, "akdt": -480, "hst": -600,
	}
	minutes, ok := minutesEast[name]
	return time.FixedZone(strings.ToUpper(name), minutes*60), ok
}
