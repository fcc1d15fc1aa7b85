// Package lockpb has the messages and the gRPC stubs of etcd's Lock and Election services.
// etcd keeps them in its server's module, which nothing here imports. Package v3api serves
// them.
package lockpb

//go:generate protoc -I. -Iproto --go_out=. --go_opt=paths=source_relative --go-grpc_out=. --go-grpc_opt=paths=source_relative lock.proto election.proto
