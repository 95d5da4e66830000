//! Test with a program in Go that uses etcd's own client: `suite/go/client`.

use tests::go::Compiler;
use tests::programs::require;

use super::passes_without_any_member;
use crate::process::run;

#[cfg(feature = "all-levels")]
mod group_clients {
    use super::*;

    #[test]
    fn program_in_go_goes_on_when_a_member_is_killed() {
        let compiler = require(Compiler::find());
        run(async { passes_without_any_member(&compiler.build("client")?).await });
    }
}
