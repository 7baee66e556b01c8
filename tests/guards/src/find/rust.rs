//! Wraps each Rust condition in a call to `switch/switch.rs`, so that it can be disabled at run time.
//!
//! A disabled condition is false as an operand of `||`, and true elsewhere. A disabled branch is never taken: an early
//! return, a match arm with a guard, or an `if` with a comparison or `&&`.

use syn::spanned::Spanned as _;
use syn::visit::{self, Visit};
use syn::{Arm, Attribute, BinOp, Block, Expr, ExprIf, ExprWhile, ImplItemFn, Item, Pat, PatGuard, Stmt};

use crate::guard::Collector;

/// Returns the text of the file with switches.
pub fn with_switches(collector: &mut Collector) -> syn::Result<String> {
    let mut text = collector.source.to_owned();
    let mut rewrite = Rewrite {
        collector,
        insertions: Vec::new(),
    };
    rewrite.visit_file(&syn::parse_file(&text)?);

    // Insert from the end, so that the remaining offsets stay valid.
    rewrite.insertions.sort_by_key(|(offset, _)| *offset);
    for (offset, insertion) in rewrite.insertions.iter().rev() {
        text.insert_str(*offset, insertion);
    }

    Ok(text)
}

struct Rewrite<'a, 'b> {
    collector: &'a mut Collector<'b>,
    /// Byte offsets in the source, and the code to insert there.
    insertions: Vec<(usize, String)>,
}

impl Rewrite<'_, '_> {
    /// Adds a switch to a condition, or to each of its operands.
    fn condition(&mut self, condition: &Expr, disabled_value: bool) {
        match condition {
            Expr::Paren(inner) => self.condition(&inner.expr, disabled_value),
            Expr::Binary(binary) if matches!(binary.op, BinOp::And(_) | BinOp::Or(_)) => self.visit_expr(condition),
            Expr::Let(_) => visit::visit_expr(self, condition),
            _ => {
                let bytes = condition.span().byte_range();
                let id = self.collector.add(bytes.clone());
                self.insertions
                    .push((bytes.start, format!("crate::guards::holds({id}, {disabled_value}, ")));
                visit::visit_expr(self, condition);
                self.insertions.push((bytes.end, ")".to_owned()));
            }
        }
    }

    /// Adds a switch with which the branch of this condition is never taken.
    fn branch(&mut self, condition: &Expr) {
        // Each side of `||` can be switched off already.
        if matches!(condition, Expr::Binary(binary) if matches!(binary.op, BinOp::Or(_))) {
            return;
        }

        let bytes = condition.span().byte_range();
        let id = self.collector.add_as("the branch of ", bytes.clone());
        self.insertions
            .push((bytes.end, format!(" && crate::guards::holds({id}, false, true)")));
    }
}

impl<'ast> Visit<'ast> for Rewrite<'_, '_> {
    fn visit_expr(&mut self, expression: &'ast Expr) {
        let Expr::Binary(binary) = expression else {
            return visit::visit_expr(self, expression);
        };

        match binary.op {
            BinOp::And(_) | BinOp::Or(_) => {
                let disabled_value = matches!(binary.op, BinOp::And(_));
                self.condition(&binary.left, disabled_value);
                self.condition(&binary.right, disabled_value);
            }
            BinOp::Eq(_) | BinOp::Ne(_) | BinOp::Lt(_) | BinOp::Le(_) | BinOp::Gt(_) | BinOp::Ge(_) => {
                self.condition(expression, true);
            }
            _ => visit::visit_expr(self, expression),
        }
    }

    fn visit_expr_if(&mut self, branch: &'ast ExprIf) {
        let is_early_return = exits_early(&branch.then_branch);
        match &*branch.cond {
            // An early return that is always taken fails nearly every test, and proves nothing.
            Expr::Binary(binary) if is_early_return && !matches!(binary.op, BinOp::And(_) | BinOp::Or(_)) => {
                visit::visit_expr_binary(self, binary);
            }
            condition => self.visit_expr(condition),
        }

        if is_early_return || matches!(&*branch.cond, Expr::Binary(_)) {
            self.branch(&branch.cond);
        }

        self.visit_block(&branch.then_branch);
        if let Some((_, otherwise)) = &branch.else_branch {
            self.visit_expr(otherwise);
        }
    }

    fn visit_arm(&mut self, arm: &'ast Arm) {
        if let Pat::Guard(PatGuard { guard, .. }) = &arm.pat {
            self.condition(guard, true);
            self.branch(guard);
        }
        self.visit_expr(&arm.body);
    }

    // A loop without its condition proves nothing, and may fill the memory.
    fn visit_expr_while(&mut self, while_loop: &'ast ExprWhile) {
        self.visit_block(&while_loop.body);
    }

    // Constants cannot call the switch.
    fn visit_item(&mut self, item: &'ast Item) {
        match item {
            Item::Fn(function) if function.sig.constness.is_none() && !is_for_tests(&function.attrs) => {
                self.visit_block(&function.block);
            }
            Item::Mod(module) if !is_for_tests(&module.attrs) => visit::visit_item_mod(self, module),
            Item::Impl(block) if !is_for_tests(&block.attrs) => visit::visit_item_impl(self, block),
            Item::Trait(definition) => visit::visit_item_trait(self, definition),
            _ => {}
        }
    }

    fn visit_impl_item_fn(&mut self, function: &'ast ImplItemFn) {
        if function.sig.constness.is_none() && !is_for_tests(&function.attrs) {
            self.visit_block(&function.block);
        }
    }
}

/// Returns true if the block ends with `return`, `continue` or `break`.
fn exits_early(block: &Block) -> bool {
    matches!(
        block.stmts.last(),
        Some(Stmt::Expr(Expr::Return(_) | Expr::Continue(_) | Expr::Break(_), _))
    )
}

fn is_for_tests(attributes: &[Attribute]) -> bool {
    attributes
        .iter()
        .filter_map(|attribute| attribute.meta.require_list().ok())
        .any(|list| list.path.is_ident("cfg") && list.tokens.to_string() == "test")
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the text with switches, each written as `[value without the guard, condition)`.
    fn switched(source: &str) -> String {
        let mut collector = Collector::new("a.rs", source);
        let text = with_switches(&mut collector).unwrap();
        syn::parse_file(&text).unwrap();

        collector.guards.iter().fold(text, |text, guard| {
            text.replace(&format!("crate::guards::holds({}, ", guard.id), "[")
        })
    }

    #[test]
    fn each_operand_gets_a_switch() {
        assert_eq!(
            switched("fn f() { a && (b || c) }"),
            "fn f() { [true, a) && ([false, b) || [false, c)) }"
        );
        assert_eq!(
            switched("fn f() { a && g(|é| é == 1) }"),
            "fn f() { [true, a) && [true, g(|é| [true, é == 1))) }"
        );
    }

    #[test]
    fn each_guarded_branch_gets_a_switch() {
        for (code, expected) in [
            ("if a < b { return; }", "if a < b && [false, true) { return; }"),
            ("if let A = a { break }", "if let A = a && [false, true) { break }"),
            (
                "if a && b { continue }",
                "if [true, a) && [true, b) && [false, true) { continue }",
            ),
            ("if a || b { return }", "if [false, a) || [false, b) { return }"),
            ("if a == b { c() }", "if [true, a == b) && [false, true) { c() }"),
            (
                "match a { _ if b => c }",
                "match a { _ if [true, b) && [false, true) => c }",
            ),
        ] {
            assert_eq!(
                switched(&format!("fn f() {{ {code} }}")),
                format!("fn f() {{ {expected} }}")
            );
        }
    }

    #[test]
    fn tests_const_functions_and_loop_conditions_are_unchanged() {
        let source = "#[cfg(test)] mod t { fn f() { a == b } } const fn g() { a == b } fn h() { while a < b {} }";
        assert_eq!(switched(source), source);
    }
}
