// The examples are built with this module's versions. This import keeps their SQL library in go.mod.
package pages

import _ "github.com/jackc/pgx/v5/stdlib"
