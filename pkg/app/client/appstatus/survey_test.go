package appstatus

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestAResponseAboutAllGroupsThatEndsEarlyCountsOnlyForThoseThatItHas(t *testing.T) {
	web := []project.Vitals{{Service: "web"}}
	all := nodeapi.Response[project.GroupVitals]{Node: "n1", Values: []project.GroupVitals{{Group: "shop", Services: web}, {Group: "blog", Failure: "damaged"}}}
	require.Equal(t, nodeapi.Response[project.Vitals]{Node: "n1"}, vitalsOf("absent", all))
	all.Err = errors.New("no complete response")
	require.Equal(t, nodeapi.Response[project.Vitals]{Node: "n1", Values: web}, vitalsOf("shop", all))
	require.EqualError(t, vitalsOf("blog", all).Err, "damaged")
	require.Equal(t, all.Err, vitalsOf("absent", all).Err)
}
