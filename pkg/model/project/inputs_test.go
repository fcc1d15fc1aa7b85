package project

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestInputsDoNotShowInTheComposeFiles(t *testing.T) {
	large := make([]byte, 200_000) // which needs several members
	_, _ = rand.NewChaCha8([32]byte{}).Read(large)
	inputs := Inputs{Variables: map[string]string{"A": "secret"}, Files: map[string][]byte{"large.env": large}}
	source := PackSource([]byte("services: {}"), inputs.Encode())
	text, err := Unpack(source)
	require.NoError(t, err)
	require.Equal(t, "services: {}", string(text))
	read, err := InputsIn(source)
	require.NoError(t, err)
	require.Equal(t, inputs, read)

	_, err = InputsIn(Pack(text))
	require.ErrorIs(t, err, ErrNoInputs)
	_, err = InputsIn(source[:len(source)-1000])
	require.ErrorContains(t, err, "damaged")
}

func FuzzInputsIn(f *testing.F) {
	f.Add(PackSource([]byte("services: {}"), Inputs{EnvFile: ".env"}.Encode()))
	f.Fuzz(func(t *testing.T, source []byte) {
		if inputs, err := InputsIn(source); err != nil {
			require.Zero(t, inputs)
		}
	})
}
