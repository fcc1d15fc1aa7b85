// Package bench measures service discovery and large clusters in network namespaces: `make
// bench-cluster`. Its benchmarks print each figure beside its target, and fail only when they
// cannot measure.
package bench
