package codec_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestEachKindOfReplyIsSentAsAProblem(t *testing.T) {
	step := project.PlannedStep{Service: "db", Text: "is replaced", Step: &project.Step{Action: project.Replace}}
	member := project.Member{Service: "web"}
	for sent, reply := range map[string]project.OutlineReply{
		`{"service":"db","text":"would start empty","fatal":true}`:          {Problem: &project.Problem{Service: "db", Text: "would start empty", Fatal: true}},
		`{"service":"db","text":"is replaced","step":{"action":"replace"}}`: {Step: &step},
		`{"service":"db","text":"","output":"no space"}`:                    {Output: &project.Output{Service: "db", Text: "no space"}},
		`{"service":"","text":"","member":` + encoded(t, member) + `}`:      {Member: &member},
	} {
		require.Equal(t, sent, encoded(t, reply))
		require.Equal(t, reply, decoded[project.OutlineReply](t, sent))
	}
	output := decoded[project.OutlineReply](t, `{"service":"db","text":"has failed","output":"no space"}`)
	require.Equal(t, project.OutlineReply{Output: &project.Output{Service: "db", Text: "no space"}}, output)
	require.Zero(t, decoded[project.OutlineReply](t, `{"service":"","text":"","later":{}}`))
}
