//! Gives a switch to the conditions of Rust. The function that is called stands in `switch/switch.rs`.
//!
//! A guard is gone if it no longer has an effect: an early return is never taken, a side of `||` is false, and a side
//! of `&&`, the guard of a match arm and any other comparison are true.

use syn::spanned::Spanned as _;
use syn::visit::{self, Visit};
use syn::{Arm, Attribute, BinOp, Block, Expr, ExprIf, ExprWhile, ImplItemFn, Item, Stmt};

use crate::guard::Found;

/// Returns the text of the file with switches.
pub fn with_switches(found: &mut Found) -> syn::Result<String> {
    let mut text = found.source.to_owned();
    let mut rewrite = Rewrite { found, insertions: Vec::new() };
    rewrite.visit_file(&syn::parse_file(&text)?);
    rewrite.insertions.sort_by_key(|(at, _)| *at);
    for (at, insertion) in rewrite.insertions.iter().rev() {
        text.insert_str(*at, insertion);
    }
    Ok(text)
}

struct Rewrite<'a, 'b> {
    found: &'a mut Found<'b>,
    /// Texts, and the bytes before which they belong.
    insertions: Vec<(usize, String)>,
}

impl Rewrite<'_, '_> {
    /// Gives a switch to a condition, or to each of its parts. `without` is its value when it is gone.
    fn condition(&mut self, condition: &Expr, without: bool) {
        match condition {
            Expr::Paren(inner) => self.condition(&inner.expr, without),
            Expr::Binary(both) if matches!(both.op, BinOp::And(_) | BinOp::Or(_)) => self.visit_expr(condition),
            Expr::Let(_) => visit::visit_expr(self, condition),
            _ => {
                let bytes = condition.span().byte_range();
                let id = self.found.add(bytes.clone());
                self.insertions.push((bytes.start, format!("crate::guards::holds({id}, {without}, ")));
                visit::visit_expr(self, condition);
                self.insertions.push((bytes.end, ")".to_owned()));
            }
        }
    }
}

impl<'ast> Visit<'ast> for Rewrite<'_, '_> {
    fn visit_expr(&mut self, expression: &'ast Expr) {
        let Expr::Binary(both) = expression else { return visit::visit_expr(self, expression) };
        match both.op {
            BinOp::And(_) | BinOp::Or(_) => {
                let without = matches!(both.op, BinOp::And(_));
                self.condition(&both.left, without);
                self.condition(&both.right, without);
            }
            BinOp::Eq(_) | BinOp::Ne(_) | BinOp::Lt(_) | BinOp::Le(_) | BinOp::Gt(_) | BinOp::Ge(_) => {
                self.condition(expression, true);
            }
            _ => visit::visit_expr(self, expression),
        }
    }

    fn visit_expr_if(&mut self, branch: &'ast ExprIf) {
        if !leaves(&branch.then_branch) {
            return visit::visit_expr_if(self, branch);
        }
        if let Expr::Let(binding) = &*branch.cond {
            let bytes = binding.span().byte_range();
            let id = self.found.add(bytes.clone());
            self.visit_expr(&binding.expr);
            self.insertions.push((bytes.end, format!(" && crate::guards::holds({id}, false, true)")));
        } else {
            self.condition(&branch.cond, false);
        }
        self.visit_block(&branch.then_branch);
        if let Some((_, otherwise)) = &branch.else_branch {
            self.visit_expr(otherwise);
        }
    }

    fn visit_arm(&mut self, arm: &'ast Arm) {
        if let Some((_, guard)) = &arm.guard {
            self.condition(guard, true);
        }
        self.visit_expr(&arm.body);
    }

    // A loop without its condition proves nothing, and may fill the memory.
    fn visit_expr_while(&mut self, repetition: &'ast ExprWhile) {
        self.visit_block(&repetition.body);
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
fn leaves(block: &Block) -> bool {
    matches!(block.stmts.last(), Some(Stmt::Expr(Expr::Return(_) | Expr::Continue(_) | Expr::Break(_), _)))
}

fn is_for_tests(attributes: &[Attribute]) -> bool {
    let conditions = attributes.iter().filter_map(|attribute| attribute.meta.require_list().ok());
    conditions.into_iter().any(|list| list.path.is_ident("cfg") && list.tokens.to_string() == "test")
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the text with switches, each written as `[value without the guard, condition)`.
    fn switched(source: &str) -> String {
        let mut found = Found::new("a.rs", source);
        let text = with_switches(&mut found).unwrap();
        syn::parse_file(&text).unwrap();
        found.guards.iter().fold(text, |text, guard| text.replace(&format!("crate::guards::holds({}, ", guard.id), "["))
    }

    #[test]
    fn an_early_return_is_not_taken_and_other_conditions_have_no_effect() {
        assert_eq!(switched("fn f() { if a < b { return; } }"), "fn f() { if [false, a < b) { return; } }");
        assert_eq!(switched("fn f() { a && (b || c) }"), "fn f() { [true, a) && ([false, b) || [false, c)) }");
        assert_eq!(switched("fn f() { match a { _ if b => c } }"), "fn f() { match a { _ if [true, b) => c } }");
        assert_eq!(switched("fn f() { a && g(|é| é == 1) }"), "fn f() { [true, a) && [true, g(|é| [true, é == 1))) }");
        assert_eq!(switched("fn f() { if let A = a { break } }"), "fn f() { if let A = a && [false, true) { break } }");
    }

    #[test]
    fn tests_constants_and_conditions_of_loops_stay_as_they_are() {
        let source = "#[cfg(test)] mod t { fn f() { a == b } } const fn g() { a == b } fn h() { while a < b {} }";
        assert_eq!(switched(source), source);
    }
}
