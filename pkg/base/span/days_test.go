package span

import "testing"

func TestFormatIsReadBack(t *testing.T) {
	for _, text := range []string{"0s", "500ms", "10s", "1m", "1m30s", "20m", "1h", "1h30m", "1h0m5s", "24h", "25h", "30d"} {
		d, err := WithDays(text)
		if got := Format(d); err != nil || got != text {
			t.Errorf("%s became %s (%v)", text, got, err)
		}
	}
}
