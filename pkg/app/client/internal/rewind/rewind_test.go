package rewind

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/project"
)

// parse takes words such as web2+>db: version 2 of web, which has data and depends on db.
func parse(text string) (all Services) {
	for word := range strings.FieldsSeq(text) {
		names := strings.Split(word, ">")
		image, hasData := strings.CutSuffix(names[0], "+")
		s := Service{Service: project.Service{Name: image[:len(image)-1], Images: []project.Image{{Pinned: image}}}}
		s.Entry.After = names[1:]
		if hasData {
			s.Data = []string{"the volume " + s.Name}
		}
		all = append(all, s)
	}
	return all
}

func TestWhatGoesBackWithTheData(t *testing.T) {
	for name, c := range map[string]struct {
		then, now, want string
		isWhole         bool
		downgrade       []string
	}{
		"its clients":              {then: "db1+ api1>db web1>api docs1", now: "db2+ api2>db web2>api docs2", want: "db1 api1 docs2 web1"},
		"all without other data":   {then: "db1+ docs1 cache1+ web1>cache", now: "db2+ docs2 cache2+ web2>cache", isWhole: true, want: "cache2 db1 docs1 web2"},
		"added and removed":        {then: "db1+ queue1+ web1>db>queue", now: "db1+ migrate2>db web2>migrate new2+>db", want: "db1 new2 queue1 web1"},
		"not what it depends on":   {then: "auth1 db1+>auth", now: "auth2 db2+>auth", want: "auth2 db1"},
		"a client with data":       {then: "db1+ web1+>db", now: "db1+ web2+>db"},
		"such a client by consent": {then: "db1+ web1+>db", now: "db1+ web2+>db", downgrade: []string{"web"}, want: "db1 web1"},
		"a proxy with data":        {then: "db1+ web1>db proxy1+>web", now: "db1+ web2>db proxy2+>web", want: "db1 web1 proxy2"},
	} {
		merged, err := Request{parse(c.now), parse(c.then), []string{"db"}, c.isWhole, c.downgrade}.Merge()
		var images []string
		for _, s := range merged {
			images = append(images, s.ImageDigest())
		}
		require.Equal(t, c.want, strings.Join(images, " "), name)
		require.Equal(t, c.want == "", err != nil, name)
	}
}
