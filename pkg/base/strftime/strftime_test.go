package strftime

import (
	_ "embed"
	"strings"
	"testing"
	"time"
)

//go:embed testdata/gnu
var gnu string

func TestFormat(t *testing.T) {
	kolkata := time.FixedZone("IST", 5*3600+1800)
	lines := strings.Split(strings.TrimSuffix(gnu, "\n"), "\n")[1:]
	for _, line := range lines {
		fields := strings.SplitN(line, "@", 3)
		at, err := time.ParseInLocation("2006-01-02 15:04:05", fields[0], kolkata)
		if err != nil {
			t.Fatal(err)
		}
		if got := Format(fields[1], at); got != fields[2] {
			t.Errorf("Format(%s) of %s:\n got %s\nwant %s", fields[1], fields[0], got, fields[2])
		}
	}
}

func TestFormatTakesAnything(t *testing.T) {
	for _, text := range []string{"%", "%-", "%10", "%:", "%E", "%::::z", "100%", "%é", "%99999999999d"} {
		Format(text, time.Unix(0, 0)) // must not panic or eat the memory
	}
}

func TestList(t *testing.T) {
	now := time.Date(2024, 3, 5, 12, 0, 0, 0, time.UTC)
	for _, test := range []struct {
		at   time.Time
		want string
	}{
		{now, "Mar  5 12:00"},
		{now.AddDate(0, 0, -20), "Feb 14 12:00"},
		{now.AddDate(0, -7, 0), "Aug  5  2023"},
		{now.Add(time.Second), "Mar  5  2024"},
	} {
		if got := List(test.at, now); got != test.want {
			t.Errorf("List(%s) = %q, want %q", test.at, got, test.want)
		}
	}
}
