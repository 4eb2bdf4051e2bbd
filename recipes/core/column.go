package core

import (
	"fmt"

	"github.com/conclavehq/conclave/internal/format/keys"
)

// NameColumn encodes the only column of an owned item or a timer that has just a name.
func NameColumn(name string) []byte { return keys.Name(nil, name) }

// TicketColumns encodes the columns of a wait.
func TicketColumns(name string, ticket int64) []byte {
	return keys.I64(keys.Name(nil, name), ticket)
}

// ColumnU64 decodes a number in a column or value.
func ColumnU64(column []byte) uint64 {
	n, _, err := keys.ReadU64(column)
	if err != nil {
		panic(fmt.Sprintf("recipes: number %x: %v", column, err))
	}
	return n
}

// ColumnI64 decodes a signed number in a column or value.
func ColumnI64(column []byte) int64 {
	n, _, err := keys.ReadI64(column)
	if err != nil {
		panic(fmt.Sprintf("recipes: number %x: %v", column, err))
	}
	return n
}

// ReadName decodes the name that columns begin with.
func ReadName(columns []byte) string {
	name, _, err := keys.ReadName(columns)
	if err != nil {
		panic(fmt.Sprintf("recipes: timer columns %x: %v", columns, err))
	}
	return name
}

// ReadNameNumber decodes a name, and a ticket or a lease.
func ReadNameNumber(columns []byte) (string, int64) {
	name, rest, err := keys.ReadName(columns)
	if err != nil {
		panic(fmt.Sprintf("recipes: timer columns %x: %v", columns, err))
	}
	return name, ColumnI64(rest)
}
