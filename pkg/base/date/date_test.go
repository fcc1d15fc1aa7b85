package date

import (
	_ "embed"
	"strings"
	"testing"
	"time"
	_ "time/tzdata"
)

//go:embed testdata/gnu
var gnu string

func TestSameAsGNU(t *testing.T) {
	newYork, err := time.LoadLocation("America/New_York")
	if err != nil {
		t.Fatal(err)
	}
	now := time.Date(2020, 6, 17, 13, 14, 15, 16, newYork)
	for _, line := range strings.Split(strings.TrimSpace(gnu), "\n")[1:] {
		text, want, _ := strings.Cut(line, "|")
		got := "error"
		if at, err := Parse(text, now); err == nil {
			got = at.Format("2006-01-02 15:04:05.000000000 -0700")
		}
		if got != want {
			t.Errorf("Parse(%q) = %s, want %s", text, got, want)
		}
	}
}

// What depends on the present moment; 17 June 2020 was a Wednesday.
func TestRelative(t *testing.T) {
	now := time.Date(2020, 6, 17, 13, 14, 15, 0, time.UTC)
	for text, want := range map[string]string{
		"":                "06-17 13:14",
		"-":               "06-17 00:00",
		"+ -":             "06-17 00:00",
		"- tomorrow":      "06-18 13:14",
		"12:00 -":         "06-17 12:00",
		"- 1 day":         "06-16 13:14",
		"-hour":           "error",
		"now":             "06-17 13:14",
		"yesterday":       "06-16 13:14",
		"tomorrow 8:00":   "06-18 08:00",
		"2 hours ago":     "06-17 11:14",
		"+3 days":         "06-20 13:14",
		"-1 week":         "06-10 13:14",
		"hour ago":        "06-17 12:14",
		"wednesday":       "06-17 00:00",
		"next wednesday":  "06-24 00:00",
		"friday":          "06-19 00:00",
		"next fri 9:30":   "06-19 09:30",
		"last friday":     "06-12 00:00",
		"14:30":           "06-17 14:30",
		"Mar 5":           "03-05 00:00",
		"12/24 6pm":       "12-24 18:00",
		"next month":      "07-17 13:14",
		"2 weeks 1 day":   "07-02 13:14",
		"10:00 +02:00":    "06-17 08:00",
		"10:00 + 2 parts": "error",
	} {
		got := "error"
		if at, err := Parse(text, now); err == nil {
			got = at.Format("01-02 15:04")
		}
		if got != want {
			t.Errorf("Parse(%q) = %s, want %s", text, got, want)
		}
	}
}

func FuzzParse(f *testing.F) {
	for _, text := range []string{"2024-03-05T14:30:59Z", "@1.5", "next fri 9:30", "1-", "+", "5 mar", "9999999999999999999"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		_, _ = Parse(text, time.Unix(0, 0)) // must not panic
	})
}
