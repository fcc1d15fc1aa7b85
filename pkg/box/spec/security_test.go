package spec

import (
	"testing"

	"github.com/opencontainers/runtime-spec/specs-go"
	"github.com/stretchr/testify/require"
)

func TestOnlyAnActionThatReturnsAnErrnoKeepsOne(t *testing.T) {
	const profile = `{"defaultAction": "SCMP_ACT_LOG", "defaultErrnoRet": 1, "syscalls": [
		{"names": ["clone3"], "action": "SCMP_ACT_ALLOW", "errnoRet": 38}, {"names": ["mkdirat"], "action": "SCMP_ACT_ERRNO", "errnoRet": 18}]}`
	spec := &specs.Spec{Linux: &specs.Linux{}}
	require.NoError(t, security{seccomp: profile}.filter(spec))
	require.Nil(t, spec.Linux.Seccomp.DefaultErrnoRet)
	require.Nil(t, spec.Linux.Seccomp.Syscalls[0].ErrnoRet)
	require.Equal(t, new(uint(18)), spec.Linux.Seccomp.Syscalls[1].ErrnoRet)
	require.NoError(t, security{seccomp: "{}"}.filter(spec))
}
