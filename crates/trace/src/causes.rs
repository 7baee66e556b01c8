use std::error::Error;

/// Returns an error and its causes as one sentence. Many libraries print the cause of an error in its own message, so a
/// cause that the sentence already ends with is not repeated.
#[must_use]
pub fn causes(error: &(dyn Error + 'static)) -> String {
    let mut sentence = error.to_string();
    let mut next = error.source();

    while let Some(cause) = next {
        let text = cause.to_string();
        if !sentence.ends_with(&text) {
            sentence = format!("{sentence}: {text}");
        }
        next = cause.source();
    }

    sentence
}

#[cfg(test)]
mod tests {
    use std::fmt;

    use super::*;

    #[derive(Debug)]
    struct Layer(&'static str, Option<Box<Layer>>);

    impl fmt::Display for Layer {
        fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.write_str(self.0)
        }
    }

    impl Error for Layer {
        fn source(&self) -> Option<&(dyn Error + 'static)> {
            self.1.as_deref().map(|cause| cause as &(dyn Error + 'static))
        }
    }

    #[test]
    fn causes_are_appended_to_the_message() {
        let cause = Layer("connection refused", None);
        let error = Layer("error connecting to server", Some(Box::new(cause)));

        assert_eq!(causes(&error), "error connecting to server: connection refused");
    }

    #[test]
    fn a_cause_that_ends_the_message_is_not_repeated() {
        let cause = Layer("connection refused", None);
        let error = Layer("cannot connect: connection refused", Some(Box::new(cause)));

        assert_eq!(causes(&error), "cannot connect: connection refused");
    }
}
