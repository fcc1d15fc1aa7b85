// Package codec knows how the application layer's types are stored and sent. Digests cover those bytes, and earlier
// releases read them, so they stay as they are. Some of them hold data in a value that means something else. No other
// package knows that.
//
// A type such as project.Route is a struct with a field for each fact. Its JSON tags give its plain form, which is never
// stored. A Format converts between the plain form and the stored form. The type's MarshalJSON and UnmarshalJSON call
// that Format, so encoding/json always takes this way, wherever the value is nested. The package does no I/O, and imports
// none of those types.
//
// A reader keeps the keys that it does not know, in a field of type Unknown. It refuses to act on a value only if
// CheckNeeds fails. A new field gets a key of its own. See docs/adr/0243-one-codec.md.
package codec
