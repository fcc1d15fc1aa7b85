package vitals

import (
	"testing"
	"time"
)

func TestText(t *testing.T) {
	start := time.Unix(1000, 0)
	before := Moment{At: start, Members: []Member{{ID: 1, Revision: 100}, {ID: 2, Revision: 90}}}
	now := Moment{At: start.Add(2 * time.Second), Members: []Member{
		{Name: "m1", Endpoint: "a:2379", ID: 1, Leader: 1, Revision: 300, Log: 320, Applied: 320, Latency: 1234567, Size: 20480, Used: 4096},
		{Name: "m2", Endpoint: "b:2379", ID: 2, Leader: 1, Revision: 290, Log: 315, Applied: 310, Latency: 2 * time.Millisecond, Size: 20480, Used: 4096, Problem: "NOSPACE"},
		{Name: "m3", Endpoint: "c:2379", ID: 3, Leader: 1, Learner: true, Revision: 1},
		{Name: "m4", Endpoint: "d:2379", Problem: "connection refused"},
	}}
	const want = `revision 300, 100 changes/s, leader m1

MEMBER  ENDPOINT  ROLE      LATENCY  BEHIND  SIZE  USED  
m1      a:2379    leader    1.23ms   0       20K   4.0K  
m2      b:2379    follower  2ms      10      20K   4.0K  NOSPACE
m3      c:2379    learner   ?        320     0     0     
m4      d:2379    gone                                   connection refused
`
	if got := Text(before, now); got != want {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
	if got := Text(Moment{}, Moment{}); got[:len("revision 0, ? changes/s, leader none")] != "revision 0, ? changes/s, leader none" {
		t.Errorf("without members: %s", got)
	}
}
