package nodedconf

import "testing"

func TestMetricsListen(t *testing.T) {
	for address, valid := range map[string]bool{
		":9111": true, "10.0.0.1:9111": true, "[fd00::1]:9111": true, "localhost:1": true,
		":2376": false, ":2379": false, "10.0.0.1:2380": false, ":2381": false, ":2382": false,
		"9111": false, ":0": false, ":65536": false, ":http": false, "fd00::1:9111": false, "node1:9111": false, "http://10.0.0.1:9111": false,
	} {
		s, err := Parse("# comment\r\nMETRICS_LISTEN=" + address + "\r\n")
		if (err == nil) != valid || (s.MetricsListen == address) != valid {
			t.Errorf("%s: got %+v, %v", address, s, err)
		}
	}
	if _, err := Parse("METRIC_LISTEN=:9111"); err == nil {
		t.Error("an unknown setting is accepted")
	}
}
