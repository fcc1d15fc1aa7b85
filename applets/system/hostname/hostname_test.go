package hostname

import "testing"

func TestQualify(t *testing.T) {
	const hosts = "# comment\n127.0.0.1 localhost\n127.0.1.1 node1.example.org node1 # me\n\n10.0.0.2 node2\n"
	for name, want := range map[string]string{"node1": "node1.example.org", "node2": "node2", "localhost": "localhost", "else": "else", "me": "me"} {
		if got := qualify(name, hosts); got != want {
			t.Errorf("qualify(%s) = %s, want %s", name, got, want)
		}
	}
	if got := firstName("# comment\n\n node1 \nnode2\n"); got != "node1" {
		t.Errorf("firstName: %q", got)
	}
}
