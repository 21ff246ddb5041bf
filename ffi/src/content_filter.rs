//! Content filters: converts the C options to a compiled filter, and back.

use std::ffi::c_char;
use std::sync::Arc;

use parking_lot::Mutex;
use shoal_rmw::Incoming;
use shoal_rmw::filter::{Filter, Portable, SampleFilter};

use crate::boundary::{Failure, In, InOut};
use crate::names::to_c;
use crate::sys;
use crate::typesupport::{Field, MessageType, Scratch};

type Options = sys::rmw_subscription_content_filter_options_t;

/// The source text of a filter.
#[derive(Clone, Debug)]
pub struct Condition {
    expression: String,
    parameters: Vec<String>,
}

impl Condition {
    /// Reads the filter from the options. `None` for an empty expression, which means no filter.
    pub fn read(options: In<'_, Options>) -> Result<Option<Condition>, Failure> {
        let given = options.get()?;
        // SAFETY: NULL, or a string that the caller keeps during the call.
        let expression = unsafe { In::from_raw(given.filter_expression.cast_const(), "filter_expression") }.text()?;
        if expression.is_empty() {
            return Ok(None);
        }
        let array = &given.expression_parameters;
        if array.data.is_null() && array.size > 0 {
            return Err(Failure::invalid(format!("expression_parameters is NULL, but its size is {}", array.size)));
        }
        let parameters = (0..array.size).map(|index| {
            // SAFETY: the index is less than the array's size. Each entry is NULL, or a string that the caller keeps
            // during the call.
            let parameter: In<'_, c_char> = unsafe { In::from_raw(*array.data.add(index), "expression_parameters") };
            parameter.text().map(str::to_owned)
        });
        let parameters = parameters.collect::<Result<_, _>>()?;
        Ok(Some(Condition { expression: expression.to_owned(), parameters }))
    }

    /// Compiles the filter for messages of this type. An error names the position in the expression.
    pub fn compile(&self, message: &Arc<MessageType>) -> Result<Arc<dyn SampleFilter>, Failure> {
        let filter = Filter::compile(&self.expression, &self.parameters, &**message)
            .map_err(|e| Failure::error(format!("{e}; the expression is: {}", self.expression)))?;
        let scratch = Scratch::new(message).map_err(|e| Failure::bad_alloc(e.to_string()))?;
        let Condition { expression, parameters } = self.clone();
        let portable = Portable { expression, parameters, types: message.portable_types() };
        Ok(Arc::new(ContentFilter { filter, scratch: Mutex::new(scratch), portable }))
    }
}

/// Writes a filter to C options, in memory of the caller's allocator.
pub fn write(
    condition: &Condition,
    allocator: &sys::rcutils_allocator_t,
    options: InOut<'_, Options>,
) -> Result<(), Failure> {
    let expression = to_c(&condition.expression)?;
    let parameters = condition.parameters.iter().map(|text| to_c(text)).collect::<Result<Vec<_>, _>>()?;
    let mut pointers: Vec<*const c_char> = parameters.iter().map(|text| text.as_ptr()).collect();
    // SAFETY: the C function only returns a struct by value.
    options.write(unsafe { sys::rmw_get_zero_initialized_content_filter_options() })?;
    let (count, first) = (pointers.len(), pointers.as_mut_ptr());
    // SAFETY: strings that end with NUL and a valid allocator, which outlive the call; the call copies them. The
    // options are zero-initialized.
    let code = unsafe {
        sys::rmw_subscription_content_filter_options_init(
            expression.as_ptr(),
            count,
            first,
            allocator,
            options.pointer()?,
        )
    };
    match code {
        sys::RMW_RET_OK => Ok(()),
        code => Err(Failure::of_library(code, "rmw_subscription_content_filter_options_init")),
    }
}

/// A compiled filter, and the message into which it deserializes each sample.
#[derive(Debug)]
struct ContentFilter {
    filter: Filter<Field>,
    scratch: Mutex<Scratch>,
    portable: Portable,
}

impl SampleFilter for ContentFilter {
    fn accepts(&self, sample: Incoming) -> bool {
        let scratch = &mut *self.scratch.lock();
        match scratch.fill(sample) {
            Ok(()) => self.filter.accepts(scratch),
            // A sample that cannot be deserialized passes the filter, so that the take counts it as lost.
            Err(_) => true,
        }
    }

    fn portable(&self) -> Option<Portable> {
        Some(self.portable.clone())
    }
}
